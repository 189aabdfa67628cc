package objective

// AsGood is the KL divergence, in nats per token, below which a model counts as good as its original.
// Among such models the KL no longer ranks answers, so size and speed decide.
const AsGood = 0.01

// Noticeable is the KL divergence from which a model loses questions and writes longer answers.
const Noticeable = 0.1

// scale has the words for KL divergences below each bound. docs/guides/checking.md has the measurements
// behind the bounds: the share of tokens, answers and questions that change at each KL.
var scale = []struct {
	below float64
	words string
}{
	{AsGood, "as good as the original here"},
	{0.03, "very close to the original"},
	{Noticeable, "close to the original"},
	{0.3, "noticeably different from the original"},
}

// Closeness says in plain words what a mean KL divergence from the original means, in nats per
// token: from "as good as the original here" to "far from the original".
func Closeness(kl float64) string {
	for _, step := range scale {
		if kl < step.below {
			return step.words
		}
	}
	return "far from the original"
}

// Ranks reports whether two mean KL divergences on the same text say which model is better. They do
// not if both are below [AsGood], or if they differ by no more than a standard error or 5 %.
func Ranks(a, b Mean) bool {
	low, high := min(a.Value, b.Value), max(a.Value, b.Value)
	return high >= AsGood && high-low > max(a.Error, b.Error, 0.05*low)
}

// SameSize reports whether two sizes in bytes count as the same: a search rarely hits the bytes of
// another file exactly.
func SameSize(a, b int64) bool { return 200*max(a-b, b-a) <= b }
