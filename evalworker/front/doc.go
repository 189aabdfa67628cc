// Package front reads the result of a run: the Pareto front in front.json. It resolves names such
// as "best" or "size=4GB" to models.
//
//	f, err := front.Read(folder)
//	m, err := f.Lookup("best")
//
// Package results decides which models the front contains.
package front
