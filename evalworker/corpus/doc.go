// Package corpus reads text data and cuts it into windows, which are token sequences of a fixed
// length. It splits the windows into disjoint sets for calibration, search and held-out evaluation.
// It also reads the prompts for checks, which use the same file formats.
//
// Package evalworker/training handles instruction data and fine-tuning.
package corpus
