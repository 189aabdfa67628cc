package selftext

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// script says how the texts of a model begin, and what follows when it ends a part of one.
type script struct {
	vocabulary *tokenizer.Vocabulary
	tokenizer  *tokenizer.Tokenizer
	begin      []int32   // at the start of a text
	turns      [][]int32 // after each part, in turn; after the last one comes another beginning
	openings   [][]int32 // of the first part; half of the texts have none

	like [][]int32 // see [Options]
	ends []int32   // tokens that end a part; nil: all control tokens, those around thoughts too
}

// Openings, which vary what texts are about and their language.
var (
	questions = []string{"How", "Why", "What is the difference between", "Explain", "Summarize the following text:", "Write a Python function that", "Write a program in C that",
		"Write an SQL query", "Solve", "Wie", "Warum", "Comment", "¿Cómo", "¿Qué", "Come", "Como", "请", "如何", "Как"}
	documents = []string{"The", "In", "A", "Chapter 1", "def ", "import ", "#include <", "function ", "SELECT ", "Die", "Der", "Le", "La", "El", "Il", "O", "中国", "В"}
)

// newScript returns the script of a model: conversations if it has a chat template that can be filled
// in, otherwise documents.
func newScript(v *tokenizer.Vocabulary, t *tokenizer.Tokenizer) (*script, error) {
	s := &script{vocabulary: v, tokenizer: t}
	if parts, _ := conversation(v); parts != nil { // an error is for CheckTemplate
		s.encode(questions)
		s.begin = t.Encode([]byte(parts[0]))
		for _, part := range parts[1:] {
			s.turns = append(s.turns, t.Encode([]byte(part)))
		}
		return s, nil
	}
	s.encode(documents)
	switch {
	case v.BOS >= 0:
		s.begin = []int32{int32(v.BOS)}
	case v.EOS >= 0:
		s.begin = []int32{int32(v.EOS)}
	default:
		s.begin = t.Encode([]byte("\n"))
	}
	s.turns = [][]int32{s.begin}
	if v.EOS >= 0 && v.EOS != v.BOS {
		s.turns = [][]int32{append([]int32{int32(v.EOS)}, s.begin...)}
	}
	return s, nil
}

func (s *script) encode(openings []string) {
	for _, text := range openings {
		s.openings = append(s.openings, s.tokenizer.Encode([]byte(text)))
	}
}

// mark stands for the text of a message in a template.
const mark = "THE-TEXT-OF-A-MESSAGE"

// think has answers begin as a runtime begins them. Templates leave the thoughts out of earlier
// answers, and some open the thoughts of the next one.
func (s *script) think() {
	if parts, _ := conversation(s.vocabulary); parts == nil {
		return
	}
	template, _ := corpus.NewChatTemplate(s.vocabulary) // which conversation has made
	text, err := template.Render([]corpus.Message{{Role: corpus.RoleUser, Content: mark}}, true)
	if _, prompt, _ := strings.Cut(text, mark); err == nil && prompt != "" {
		s.turns[0] = s.tokenizer.Encode([]byte(prompt))
	}
}

// conversation returns the text that the model's chat template puts before a question, between the
// question and its answer, and between the answer and the next question. It returns nil if the
// model has no template that puts text in all three places, and an error if the template fails.
func conversation(v *tokenizer.Vocabulary) ([]string, error) {
	if v.ChatTemplate == "" {
		return nil, nil
	}
	template, err := corpus.NewChatTemplate(v)
	if err != nil {
		return nil, err
	}
	text, err := template.Render([]corpus.Message{{Role: corpus.RoleUser, Content: mark}, {Role: corpus.RoleAssistant, Content: mark}, {Role: corpus.RoleUser, Content: mark}}, true)
	if err != nil {
		return nil, err
	}
	parts := strings.Split(text, mark)
	if len(parts) != 4 || parts[0] == "" || parts[1] == "" || parts[2] == "" {
		return nil, nil
	}
	return parts[:3], nil
}

// CheckTemplate returns the error with which a model's chat template fails. The model then writes
// documents where it would write conversations.
func CheckTemplate(v *tokenizer.Vocabulary) error {
	_, err := conversation(v)
	return err
}

// writer continues a text.
type writer struct {
	*script
	rng   *rand.Rand
	queue []int32 // tokens that are given
	drawn int     // number of tokens drawn since the last one that was given
	turn  int     // of the next part
	loops int     // number of parts that ended because they repeated themselves

	continues bool // each part continues a passage
}

// writer returns the writer of a text, whose random choices are its own.
func (s *script) writer(seed uint64, text int) *writer {
	w := &writer{script: s, rng: rand.New(rand.NewPCG(seed, uint64(text)))}
	if w.continues = s.like != nil && text%2 == 1; w.continues {
		w.passage()
		return w
	}
	w.queue = append(w.queue, s.begin...)
	w.open()
	return w
}

// passageTokens is the length of the passages that texts continue.
const passageTokens = 24

// passage appends a passage of the given text.
func (w *writer) passage() {
	window := w.like[w.rng.IntN(len(w.like))]
	n := min(passageTokens, len(window)/2)
	w.queue = append(w.queue, window[w.rng.IntN(len(window)-n):][:n]...)
}

// ended reports whether a token ends a part of a text.
func (s *script) ended(id int32) bool {
	return slices.Contains(s.ends, id) || len(s.ends) == 0 && s.control(id)
}

// open appends an opening or none.
func (w *writer) open() {
	if i := w.rng.IntN(2 * len(w.openings)); i < len(w.openings) {
		w.queue = append(w.queue, w.openings[i]...)
	}
}

// forced returns the next token that is given.
func (w *writer) forced() int32 {
	id := w.queue[0]
	w.queue, w.drawn = w.queue[1:], 0
	return id
}

// The temperature falls over some tokens, since the first ones decide what a text is about, and small
// models lose the thread at a temperature of 1.
const (
	firstTemperature = 1.2
	lastTemperature  = 0.8
	coolingTokens    = 10
)

// next returns the token that follows the given ones.
func (w *writer) next(tokens []int32, logits []float32) int32 {
	if len(w.queue) > 0 {
		return w.forced()
	}
	cooling := float64(max(0, coolingTokens-w.drawn)) / coolingTokens
	id := evaluator.Sample(logits, lastTemperature+float64((firstTemperature-lastTemperature)*cooling), w.rng.Float64())
	w.drawn++
	loops := repeats(tokens[len(tokens)-min(len(tokens), w.drawn):])
	if id < 0 || !loops && !w.ended(id) {
		return id
	}
	if loops {
		w.loops++
	}
	if w.continues {
		w.queue = append(w.queue, w.tokenizer.Encode([]byte("\n\n"))...)
		w.passage()
		return w.forced()
	}
	w.queue = append(w.queue, w.turns[w.turn]...)
	if w.turn = (w.turn + 1) % len(w.turns); w.turn == 0 {
		w.open()
	}
	return w.forced()
}

// loopTokens is the length of a repetition that ends a part of a text.
const loopTokens = 48

// repeats reports whether the last loopTokens tokens are a sequence of at most a third of that length
// over and over.
func repeats(tokens []int32) bool {
	if len(tokens) < loopTokens {
		return false
	}
	last := tokens[len(tokens)-loopTokens:]
	for period := 1; period <= loopTokens/3; period++ {
		if slices.Equal(last[period:], last[:loopTokens-period]) {
			return true
		}
	}
	return false
}
