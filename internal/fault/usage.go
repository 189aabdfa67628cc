package fault

import (
	"errors"
	"fmt"
)

// ErrUsage matches the errors in what a user has asked for, as opposed to failures of the work.
var ErrUsage = errors.New("wrong usage")

// Usage returns an error that matches [ErrUsage].
func Usage(format string, args ...any) error { return AsUsage(fmt.Errorf(format, args...)) }

// AsUsage returns err, which then matches [ErrUsage] too; nil for nil.
func AsUsage(err error) error { return Mark(ErrUsage, err) }

// SettingError is an error in one setting of a job.
type SettingError struct {
	Key   string // in a job's file, and the name of the flag
	Value string // if the message is to begin with it
	Err   error
}

func (e *SettingError) Error() string {
	if e.Value != "" {
		return fmt.Sprintf("--%s %s: %v", e.Key, e.Value, e.Err)
	}
	return fmt.Sprintf("--%s: %v", e.Key, e.Err)
}

func (e *SettingError) Unwrap() error { return e.Err }

// Setting returns a [*SettingError].
func Setting(key, format string, args ...any) error {
	return &SettingError{Key: key, Err: fmt.Errorf(format, args...)}
}

// BadSetting returns a [*SettingError] that matches [ErrUsage].
func BadSetting(key, format string, args ...any) error { return AsUsage(Setting(key, format, args...)) }
