package model

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/paretopress/paretopress/internal/purpose"
)

// advised is an error whose text says what to do next.
type advised struct{ error }

func (a advised) Unwrap() error { return a.error }

// advise adds the next step to an error, unless the error is nil or has one: the code that is
// closest to the cause knows best.
func advise(err error, format string, args ...any) error {
	if err == nil || errors.As(err, new(advised)) || wrongPurpose(err) {
		return err
	}
	return advised{fmt.Errorf("%w: %s", err, fmt.Sprintf(format, args...))}
}

// wrongPurpose reports whether an error refuses a model because it does not generate text.
func wrongPurpose(err error) bool { return errors.As(err, new(*purpose.Error)) }

// withoutAdvice returns the cause to which [advise] has added a next step.
func withoutAdvice(err error) error {
	if a, ok := errors.AsType[advised](err); ok && errors.Unwrap(a.error) != nil {
		return errors.Unwrap(a.error)
	}
	return err
}

// cause returns the text of an error without its class and without a next step.
func cause(err error) string {
	return strings.TrimPrefix(withoutAdvice(err).Error(), "unsupported: ")
}

// adviseMalformed adds a next step only to an error that matches [ErrMalformed].
func adviseMalformed(err error, next string) error {
	if errors.Is(err, ErrMalformed) {
		return advise(err, "%s", next)
	}
	return err
}

// Another download helps only if a file cannot be parsed. A file that is whole but inconsistent was
// written that way.
const (
	saveAgain     = "save it again (save_pretrained of transformers)"
	downloadAgain = "download the model again, or " + saveAgain
)

var convertAgain = "convert the model again (" + convertCommand("FOLDER") + ")"

// convertCommand returns the command with which llama.cpp writes a GGUF file of a folder.
func convertCommand(folder string) string {
	return fmt.Sprintf("python convert_hf_to_gguf.py %s --outfile model.gguf", quoted(folder))
}

// quoted puts a path in the quotes that all common shells understand, if it needs any.
func quoted(path string) string {
	if plainPath.MatchString(path) {
		return path
	}
	return `"` + path + `"`
}

var plainPath = regexp.MustCompile(`^[\pL\pN_./\\:+=@-]+$`)

// adviseFolder adds the general next step to the refusal of a folder.
func adviseFolder(err error, folder string) error {
	switch {
	case errors.Is(err, ErrUnsupported):
		return advise(err, "if llama.cpp runs the model, give the GGUF file that its converter writes (%s)", convertCommand(folder))
	case errors.Is(err, errEmpty):
		return advise(err, downloadAgain)
	}
	return adviseMalformed(err, "correct that, or load the model and "+saveAgain)
}

// giveOriginal is the way on from quantized weights in a form that is not read.
const giveOriginal = "give the model that it was quantized from, in F32, F16 or BF16, or a GGUF file of it"

// adviseQuantized adds the next step to the refusal of a folder's quantization.
func adviseQuantized(err error) error {
	if errors.Is(err, ErrUnsupported) {
		return advise(err, giveOriginal)
	}
	return err
}

// adviseGGUF adds the general next step to the refusal of a GGUF file.
func adviseGGUF(err error) error {
	switch {
	case errors.Is(err, ErrUnsupported):
		return advise(err, "give the model's Hugging Face checkpoint, or convert that again with a current llama.cpp (%s)", convertCommand("FOLDER"))
	case errors.Is(err, ErrMalformed):
		return advise(err, "convert the model again (%s), or download the file again", convertCommand("FOLDER"))
	}
	return err
}
