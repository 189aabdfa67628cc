package export

import "testing"

// A model card is published, so it must not show the user's name and directories.
func TestCardsHideWindowsPaths(t *testing.T) {
	const command = `paretopress run C:\Users\me\model --text "C:\My Texts\it's.txt" --out=\\nas\share\x.gguf`
	const want = `paretopress run model --text "it's.txt" --out=x.gguf`
	if got := unplacedCommand(command); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
