// Package forecast estimates the time, memory and disk space of a run. [Ahead] uses only the
// dimensions of a model, so it works before the download. [Measure] times one layer of a local
// model.
package forecast
