package level

import "testing"

// TestPlain checks that every level in integers or in a type of ggml has a counterpart without
// calibration in the same form, and that other levels stay as they are.
func TestPlain(t *testing.T) {
	for _, m := range Methods() {
		for _, name := range m.Examples {
			l, err := Parse(name)
			if err != nil {
				t.Fatal(err)
			}
			plain := l.Plain()
			typ, ggml := l.GGML()
			layout, integers := l.Integers()
			plainType, _ := plain.GGML()
			plainLayout, _ := plain.Integers()
			switch {
			case !ggml && l.Type() != "": // MLX's
				if plain.Calibrated() || plain.Type() != l.Type() {
					t.Errorf("%v without calibration is %v", l, plain)
				}
			case !ggml && !integers:
				if plain != l {
					t.Errorf("%v became %v", l, plain)
				}
			case plain.Calibrated(), ggml && plainType != typ, integers && plainLayout != layout:
				t.Errorf("%v without calibration is %v", l, plain)
			}
		}
	}
}
