package command

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSplit(t *testing.T) {
	words, err := Split(` a  'b c' "it's" '' C:\d $x;y`)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b c", "it's", "", `C:\d`, "$x;y"}, words)
	words = append(words, `"' `)
	again, err := Split(Join(words))
	require.NoError(t, err)
	require.Equal(t, words, again)
	for _, line := range []string{" ", "a 'b"} {
		_, err := Split(line)
		require.Error(t, err, line)
	}
}

// TestMain lets the test binary act as a script, and as the child that the script starts. The child
// keeps a connection to the test open for as long as it lives.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) == 3 && os.Args[1] == "script":
		_ = exec.Command(os.Args[0], "child", os.Args[2]).Run()
	case len(os.Args) == 3 && os.Args[1] == "child":
		if conn, err := net.Dial("tcp", os.Args[2]); err == nil {
			_, _ = io.ReadAll(conn)
		}
	default:
		m.Run()
	}
}

func script(t *testing.T) (args []string, children net.Listener) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	children, err = net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = children.Close() })
	return []string{self, "script", children.Addr().String()}, children
}

func TestLimit(t *testing.T) {
	args, _ := script(t)
	_, err := Output(t.Context(), args, 50*time.Millisecond)
	require.EqualError(t, err, args[0]+" had no result after 50ms")
}

func TestChildrenEndWithTheirScript(t *testing.T) {
	args, children := script(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		_, _ = Output(ctx, args, time.Minute)
		_ = children.Close()
	}()
	child, err := children.Accept()
	require.NoError(t, err)
	defer func() { _ = child.Close() }()
	cancel()
	require.NoError(t, child.SetReadDeadline(time.Now().Add(30*time.Second)))
	_, err = io.ReadAll(child)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the child is still running")
}
