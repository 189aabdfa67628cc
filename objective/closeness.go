package objective

// AsGood is the KL divergence, in nats per token, below which a model counts as good as its original.
// Among such models the KL no longer ranks answers, so size and speed decide.
const AsGood = 0.005

// scale has the words for KL divergences below each bound. docs/checking.md has the measurements
// behind the bounds: the share of tokens, answers and questions that change at each KL.
var scale = []struct {
	below float64
	words string
}{
	{AsGood, "as good as the original here"},
	{0.03, "very close to the original"},
	{0.1, "close to the original"},
	{0.4, "noticeably different from the original"},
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
