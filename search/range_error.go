package search

// RangeError adds the possible sizes to an error about a size that cannot be reached.
type RangeError struct {
	Min, Max int64 // in bytes; Max is 0 if it is not known
	Err      error
}

func (e *RangeError) Error() string { return e.Err.Error() }
func (e *RangeError) Unwrap() error { return e.Err }
