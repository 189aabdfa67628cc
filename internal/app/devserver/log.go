package devserver

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"go.temporal.io/server/common/log/tag"
)

// maxLog is the size in bytes above which a log is truncated when it is opened.
const maxLog = 16 << 20

// logFile is the server's logger. It writes errors to a file and drops the rest.
type logFile struct {
	path  string
	file  *os.File
	out   *slog.Logger
	fatal chan string // the first fatal error of the server
}

// openLog opens the log at path for appending.
func openLog(path string) (*logFile, error) {
	flags := os.O_CREATE | os.O_WRONLY | os.O_APPEND
	if info, err := os.Stat(path); err == nil && info.Size() > maxLog {
		flags |= os.O_TRUNC
	}
	f, err := os.OpenFile(path, flags, 0o644)
	if err != nil {
		return nil, err
	}
	out := slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelError}))
	return &logFile{path: path, file: f, out: out, fatal: make(chan string, 1)}, nil
}

// Close closes the file. Goroutines that the server leaves behind may still log; their messages are
// dropped.
func (l *logFile) Close() error { return l.file.Close() }

// SLog returns the log as a slog.Logger, which some parts of the server need.
func (l *logFile) SLog() *slog.Logger { return l.out }

func (l *logFile) Debug(string, ...tag.Tag)           {}
func (l *logFile) Info(string, ...tag.Tag)            {}
func (l *logFile) Warn(string, ...tag.Tag)            {}
func (l *logFile) DPanic(msg string, tags ...tag.Tag) { l.write(msg, tags) }
func (l *logFile) Panic(msg string, tags ...tag.Tag)  { l.write(msg, tags) }

// Error writes an error, unless it only says that a client left before it had its answer, as each
// does that ends while it waits for work.
func (l *logFile) Error(msg string, tags ...tag.Tag) {
	if msg != "unable to add metrics baggage to gRPC trailer" {
		l.write(msg, tags)
	}
}

// Fatal records a fatal error. The server expects that it does not return, but here the process
// continues, and Start returns the error.
func (l *logFile) Fatal(msg string, tags ...tag.Tag) {
	l.write(msg, tags)
	text := msg
	for _, t := range tags {
		if t.Key() == "error" {
			text += fmt.Sprintf(": %v", t.Value())
		}
	}
	select {
	case l.fatal <- text:
	default:
	}
}

// write logs an error with its tags.
func (l *logFile) write(msg string, tags []tag.Tag) {
	attrs := make([]slog.Attr, len(tags))
	for i, t := range tags {
		attrs[i] = slog.Any(t.Key(), t.Value())
	}
	l.out.LogAttrs(context.Background(), slog.LevelError, msg, attrs...)
}
