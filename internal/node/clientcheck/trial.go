package clientcheck

import (
	"context"
	"errors"
	"slices"
	"time"

	"murakumo/internal/core/roster"
)

// This file tests a client check that has just changed. Polls are not enough for that: the active
// host asks only some standbys, and none while its own file lacks the key.

// trialTests is how often a new check may fail. A server can need a moment after its own change.
const trialTests = 3

// Try returns the error of the client check of an alias, unless that check has passed before or passes now.
// It returns nil if this host cannot judge: no other host serves the address, or this host is cut off.
func (t *Tester) Try(ctx context.Context, alias string) error {
	c, isTestable := t.checkToTry(alias)
	if !isTestable || t.state.ProvenCheck(alias) == c.fingerprint {
		return nil
	}
	for test := 1; ; test++ {
		err := t.run(ctx, c)
		switch {
		case err == nil:
			t.state.NoteProvenCheck(alias, c.fingerprint)
			return nil
		case isFaultOfTester(err):
			return nil
		case test == trialTests:
			return err
		}
		select {
		case <-time.After(testInterval):
		case <-ctx.Done():
			return err
		}
	}
}

// checkToTry returns the client check of an alias, and whether another host serves the address that it tests.
func (t *Tester) checkToTry(alias string) (_ clientCheck, isTestable bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, has := t.checks[alias]
	if !has {
		return c, false
	}
	if s := t.series[alias]; s != nil {
		c = t.checkOf(alias, s)
	}
	servesAddress := func(host roster.Candidate) bool {
		return !host.Own && host.Serves() && slices.Contains(host.Addresses, c.address())
	}
	return c, slices.ContainsFunc(roster.ServiceOf(t.view(), alias, nil).Candidates, servesAddress)
}

// isFaultOfTester reports whether a test has failed for a reason that says nothing about the check.
func isFaultOfTester(err error) bool {
	_, isCutOff := errors.AsType[cutOffError](err)
	_, hasAddress := errors.AsType[ownAddressError](err)
	return isCutOff || hasAddress
}
