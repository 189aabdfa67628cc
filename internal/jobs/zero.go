package jobs

import "github.com/paretopress/paretopress/internal/fault"

// wants has the numbers that a key can have, for each key whose zero field means its default.
var wants = map[string]string{
	"accumulation":                 "1 to 65536",
	"alpha":                        "more than 0",
	"batch":                        "1 to 65536",
	"budget":                       "at least 1 token",
	"calibration-tokens":           "at least 1",
	"density":                      "more than 0 and at most 1",
	"fitness-limit":                "more than 0, such as 10m",
	"generations":                  "at least 1",
	"mutations":                    "at least 1",
	"offspring":                    "at least 1",
	"population":                   "at least 4",
	"group":                        "at least 1",
	"heal-density":                 "more than 0 and at most 1",
	"heal-learning-rate":           "more than 0 and at most 10",
	"heal-rank":                    "at least 1",
	"heal-steps":                   "at least 1; without --heal nothing is trained",
	"initial-reselection-rate":     "more than 0 and at most 1; static-grad and static-random select weights only once",
	"learning-rate":                "more than 0 and at most 10",
	"params":                       "at least 1",
	"rank":                         "at least 1",
	"reselection-steps":            "at least 2",
	"selection-accumulation-steps": "at least 1",
	"seq-len":                      "at least 2 tokens",
	"smallest":                     "a fraction between 0 and 1",
	"sparsity-step":                "a fraction of a module's weights from 1/64 to 0.25, or a whole number of weights",
	"speed":                        "more than 0 tokens per second",
	"steps":                        "at least 1",
	"temperature":                  "more than 0 and at most 100",
	"time":                         "more than 0, such as 2h",
	"work":                         "more than 0 TFLOP",
	"workers":                      "at least 1",
}

// CheckZero returns an error if a key of a job cannot be 0. A stored job in which it is 0 has the
// default, since its zero fields are those that were not given; but a user who asks for 0 must not
// get the default instead. The error names the flag and its range.
func CheckZero(key string) error {
	if want, ok := wants[key]; ok {
		return fault.Setting(key, "0, want %s", want)
	}
	return nil
}
