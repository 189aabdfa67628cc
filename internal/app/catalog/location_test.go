package catalog

import (
	"testing"
)

// TestUnlike checks that what makes another job of the same folder is named.
func TestUnlike(t *testing.T) {
	t.Parallel()
	if got := (Where{}).unlike([]byte("a: 1\nb: [x]\nc: 2\na-digest: 1"), []byte("a: 1\nb: [y]\nd: 2")); got != " (--b, --c, --d)" {
		t.Errorf("%q", got)
	}
}
