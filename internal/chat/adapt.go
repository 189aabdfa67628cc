package chat

import (
	"fmt"
	"slices"
	"strings"
)

// adapted returns a template that gives in the template library what the original gives in jinja2.
// The library strips white space beside tags by rules of its own, so all text becomes literals in
// tags; methods of texts that it lacks become filters; and what a loop sets is put back for each
// turn. Its versions from 1.9 on, which need Go 1.27, do some of this themselves.
func adapted(template string) (string, error) {
	pieces, err := lex(template)
	if err != nil {
		return "", err
	}
	a := adapter{}
	for _, p := range pieces {
		if p.line > a.line { // errors of the library name the lines of the original
			a.out = append(a.out, "{#"+strings.Repeat("\n", p.line-a.line)+"#}")
			a.line = p.line
		}
		switch p.tag {
		case 0:
			a.out = append(a.out, "{{"+quoted(p.text)+"}}")
		case '{':
			a.out = append(a.out, "{{ "+strName+"("+joined(adaptedTokens(withStr(p.tokens)))+") }}")
		default:
			a.statement(p.tokens)
		}
	}
	return strings.Join(a.out, ""), nil
}

// adapter writes a template.
type adapter struct {
	out    []string
	line   int
	blocks []block // that are open
	loops  int
}

// block is a loop or another block with variables of its own.
type block struct {
	start int      // of a loop: its place in the template
	own   []string // its variables: targets of the loop
	set   []string // other variables that are set in it
}

// statement writes a tag {% %}.
func (a *adapter) statement(tokens []token) {
	word := ""
	if len(tokens) > 0 {
		word = tokens[0].text
	}
	tag := "{% " + joined(adaptedTokens(withStr(tokens))) + " %}"
	switch word {
	case "for":
		b := block{start: len(a.out)}
		for _, t := range tokens[1:] {
			if t.is("in") {
				break
			}
			b.own = append(b.own, t.text)
		}
		a.blocks = append(a.blocks, b)
	case "macro":
		a.blocks = append(a.blocks, block{start: -1})
		tag += "{{" + enterName + "()}}"
	case "call":
		a.blocks = append(a.blocks, block{start: -1})
	case "endmacro":
		tag = "{{" + leaveName + "()}}" + tag
		a.close()
	case "endcall", "endfor":
		a.close()
	case "set":
		if len(a.blocks) == 0 || len(tokens) < 2 || len(tokens) > 2 && tokens[2].is(".") {
			break
		}
		b := &a.blocks[len(a.blocks)-1]
		if v := tokens[1].text; !slices.Contains(b.own, v) && !slices.Contains(b.set, v) {
			b.set = append(b.set, v)
		}
	}
	a.out = append(a.out, tag)
}

// close ends a block. In jinja2 each turn of a loop starts with the variables from outside it; in
// the library it would see what the last turn has set.
func (a *adapter) close() {
	if len(a.blocks) == 0 {
		return // the library has the error
	}
	b := a.blocks[len(a.blocks)-1]
	a.blocks = a.blocks[:len(a.blocks)-1]
	if b.start < 0 || len(b.set) == 0 {
		return
	}
	a.loops++
	save, restore := "", ""
	for _, v := range b.set {
		kept := fmt.Sprintf("_outer%d_%s", a.loops, v)
		save += "{% set " + kept + " = " + v + " %}"
		restore += "{% set " + v + " = " + kept + " %}"
	}
	a.out[b.start] = save + a.out[b.start] + restore
}

// adaptedTokens returns the content of a tag for the template library.
func adaptedTokens(tokens []token) []token {
	var out []token
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		next := func(n int) token {
			if i+n < len(tokens) {
				return tokens[i+n]
			}
			return token{}
		}
		last := len(out) - 1
		switch {
		case t.kind == literal && last >= 0 && out[last].kind == literal: // 'a' 'b'
			out[last].text += t.text
			continue
		case t.is("%") && last >= 0 && out[last].kind == literal:
			end := i + 1 + operand(tokens[i+1:], true)
			values := adaptedTokens(tokens[i+1 : end])
			text := out[last]
			out = append(out[:last], token{kind: name, text: "_format", space: text.space}, token{text: "("}, text, token{text: ","})
			out = append(append(out, values...), token{text: ")"})
			i = end - 1
			continue
		case t.is(".") && next(1).kind == name && next(2).is("(") && methods[next(1).text] != nil,
			t.is("|") && (next(1).is("format") || next(1).is("tojson")):
			out = append(out, token{text: "|"}, token{kind: name, text: "_" + next(1).text})
			i++
			continue
		case t.is(".") && next(1).kind == other && next(1).text != "" && last >= 0 && (out[last].kind == name || out[last].is("]")): // messages.0
			out = append(out, token{text: "["}, next(1), token{text: "]"})
			i++
			continue
		case t.kind == name && !t.is("not") && (last >= 0 && out[last].is("is") || last >= 1 && out[last].is("not") && out[last-1].is("is")): // a test
			if t.is("sequence") {
				t.text = "iterable" // texts are sequences, too
			}
			if !next(1).startsArgument() {
				break
			}
			end := i + 1 + operand(tokens[i+1:], false)
			out = append(append(out, t, token{text: "("}), adaptedTokens(tokens[i+1:end])...)
			out = append(out, token{text: ")"})
			i = end - 1
			continue
		}
		out = append(out, t)
	}
	return out
}

// startsArgument reports whether a token after a test is its argument, as in "is sameas true".
func (t token) startsArgument() bool {
	switch t.kind {
	case name:
		return !slices.Contains([]string{"and", "or", "else", "if", "is", "in", "not"}, t.text)
	case other:
		return t.text != "" && strings.ContainsAny(t.text[:1], "[{0123456789")
	}
	return true
}

// operand returns how many tokens the right side of the operator % takes or, without filters, the
// argument of a test.
func operand(tokens []token, filters bool) int {
	i := 0
	group := func() { // brackets with what is in them, or one token
		for depth := 0; i < len(tokens); i++ {
			if depth += tokens[i].nesting(); depth == 0 {
				i++
				return
			}
		}
	}
	for i < len(tokens) && (tokens[i].is("-") || tokens[i].is("+")) {
		i++
	}
	group()
	for i < len(tokens) {
		switch {
		case tokens[i].is(".") || filters && tokens[i].is("|"):
			i = min(i+2, len(tokens))
		case tokens[i].is("(") || tokens[i].is("["):
			group()
		default:
			return i
		}
	}
	return i
}

// joined returns the tokens as the content of a tag.
func joined(tokens []token) string {
	var b strings.Builder
	for _, t := range tokens {
		if t.space {
			b.WriteByte(' ')
		}
		if t.kind == literal {
			b.WriteString(quoted(t.text))
			continue
		}
		b.WriteString(t.text)
		if t.text == "}" {
			b.WriteByte(' ') // two of them would end the tag
		}
	}
	return b.String()
}

// quoted returns a text in quotes with the escapes that the library knows.
func quoted(text string) string {
	return "'" + strings.NewReplacer("\\", `\\`, "'", `\'`, "\n", `\n`, "\t", `\t`).Replace(text) + "'"
}
