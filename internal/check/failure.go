package check

import (
	"context"
	"errors"
)

// failure is the error of a built-in check. Any other error counts as a server's text: see [textOf].
type failure struct {
	text
	causes []error
}

func (f failure) Error() string   { return f.words }
func (f failure) Unwrap() []error { return f.causes }

// failf returns a failure with the text of [textf]. It wraps the arguments that are errors.
func failf(format own, args ...any) failure {
	f := failure{text: textf(format, args...)}
	for _, arg := range args {
		if err, isError := arg.(error); isError {
			f.causes = append(f.causes, err)
		}
	}
	return f
}

// quoting appends the beginning of a server's answer to the raw text.
func (f failure) quoting(answer []byte) failure {
	f.raw += ": " + excerpt(answer)
	return f
}

// ownError returns an error of this host as a failure, with all its text. The error must have nothing of a server.
func ownError(err error) error { return failure{text{err.Error(), err.Error()}, []error{err}} }

// marked returns a failure with the text of err that wraps the marks in its place.
func marked(err error, marks ...error) error { return failure{textOf(err), marks} }

// stepError names the step that failed. If ctx ended, that is the reason, and the
// error of the socket ("i/o timeout") adds nothing.
func stepError(ctx context.Context, step own, err error) error {
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return failf("%s: %s", step, err)
}

type showsAnswers struct{}

// WithAnswers returns a context in which the errors of probes repeat what servers have sent. That
// can be a secret, so they are only for an operator on this host: never log, store or send them.
func WithAnswers(ctx context.Context) context.Context {
	return context.WithValue(ctx, showsAnswers{}, true)
}

// inOwnWords returns a probe whose errors have only words, unless the context is one of [WithAnswers].
// The error of each built-in check leaves the package through it.
func inOwnWords(probe Probe) Probe {
	return func(ctx context.Context) error {
		err := probe(ctx)
		switch {
		case err == nil:
			return nil
		case ctx.Value(showsAnswers{}) != nil:
			return rewordedError{textOf(err).raw, err}
		}
		return rewordedError{textOf(err).words, err}
	}
}

// textOf returns the text of any error. Libraries put a server's text into their errors, so the
// words for those follow from types and numbers alone.
func textOf(err error) text {
	if f, isFailure := err.(failure); isFailure {
		return f.text
	}
	if f, wrapsFailure := errors.AsType[failure](err); wrapsFailure {
		return f.insteadOf(err.Error())
	}
	return libraryWords(err).insteadOf(err.Error())
}
