package check

import (
	"context"
	"errors"
	"time"
)

// unknownFor is how long a probe may not tell whether the service works. A server whose disk hangs is soon full, too.
const unknownFor = time.Minute

// Repeated returns the probe for a check that runs again and again, one run at a time. When it has had
// [ErrUnknown] for a minute, that result becomes a failure. [ErrUnverified] never does.
func Repeated(probe Probe) Probe {
	var since time.Time
	return func(ctx context.Context) error {
		err := probe(ctx)
		switch {
		case !errors.Is(err, ErrUnknown) || errors.Is(err, ErrUnverified):
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= unknownFor:
			return errors.New(err.Error())
		}
		return err
	}
}

// UnverifiedText returns the error of a check that cannot verify a certificate, and "" for any other result.
func UnverifiedText(err error) string {
	if errors.Is(err, ErrUnverified) {
		return err.Error()
	}
	return ""
}
