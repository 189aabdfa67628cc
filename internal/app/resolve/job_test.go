package resolve

import (
	"testing"
)

// TestSameSize checks that the spelling of a size does not make another job of it.
func TestSameSize(t *testing.T) {
	for size, want := range map[string]string{"8G": "8GB", "8gb": "8GB", " 4.5 gib": "4.5GiB", "900M": "900MB", "5k": "5kB", "": "", "12": "12", "8 things": "8things"} {
		if got := sameSize(size); got != want {
			t.Errorf("%q: %q, want %q", size, got, want)
		}
	}
}
