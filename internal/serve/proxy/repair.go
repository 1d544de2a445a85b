package proxy

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// This file says what to do about a backend that has failed.

// repairOf returns that. lookup is why its name no longer resolves, or "".
func repairOf(b backendSurvey, cfg *config.Proxy, lookup string) string {
	if lookup != "" { // the address can be out of date
		return fmt.Sprintf("Correct the name of the backend %s, or its DNS record: it no longer resolves, and its last address %v fails.", b.Name, b.Addr)
	}
	repair := repairOfFailure(b)
	if isTimeout(b.failure) {
		key, limit := "connect-timeout", cfg.ConnectTimeout
		if b.Status == "unhealthy" {
			key, limit = "check-timeout", cfg.CheckTimeout
		}
		repair += fmt.Sprintf(" If it is only slow, and clients wait longer than %v, raise %s and reload.", limit, key)
	}
	rejectsCheck := b.Status == "unhealthy" && checkMayBeWrong(b.failure) && !elsewhere(b.Addr, b.failure).IsValid()
	if cfg.SendProxy != 0 && rejectsCheck {
		repair += " The listener has send-proxy, so the backend has to expect a PROXY header."
	}
	if b.Status == "failing" && !b.Checked {
		repair += " It is tried again within a minute."
	}
	if _, err := netip.ParseAddrPort(b.Name); b.Name != "" && err != nil {
		repair += fmt.Sprintf(" This host resolves %s to that address: if it is wrong, correct DNS or /etc/hosts.", b.Name)
	}
	return repair
}

// repairOfFailure returns the first step of a repair.
func repairOfFailure(b backendSurvey) string {
	switch asked := elsewhere(b.Addr, b.failure); {
	case b.Status == "skipped":
		return fmt.Sprintf("Correct backends, to or listen of this listener in the file, and reload: the backend %v needs another address or port than the listener.", b.Addr)
	case check.CannotRun(b.failure):
		return "Repair the check of this listener: a program that it needs cannot run. The backends may work."
	case asked.IsValid() && (asked.Addr() != b.Addr.Addr() || !isUnanswered(b.failure)):
		return fmt.Sprintf("Repair what should answer at %v, or correct the check of this listener and reload: it asks there for the backend %v.", asked, b.Addr)
	case b.Refuses:
		return fmt.Sprintf("Start the backend %v: it refuses connections. If it runs, see whether it listens at that address, compare its port with the one in the file, and look for a firewall that rejects them.", b.Addr)
	case errors.Is(b.failure, check.ErrNotReady):
		return fmt.Sprintf("Wait for the backend %v: it says that it is not ready. If that lasts, see in its log what it does.", b.Addr)
	case hasOtherRole(b.failure):
		return fmt.Sprintf("Find out which server should have the role that the check expects, and give it that role. The backend %v answers, and has the other one.", b.Addr)
	case isUnanswered(b.failure):
		return fmt.Sprintf("Find out why no answer comes from the backend %v. %s", b.Addr, problem.TraceSilence(b.Addr.Addr().String()))
	case b.Status == "unhealthy" && checkMayBeWrong(b.failure):
		return fmt.Sprintf("Repair the backend %v, or correct the check of this listener and reload: "+
			"a wrong path, password or token also fails on a backend that works.", b.Addr)
	}
	return fmt.Sprintf("Repair the backend %v, or the firewall on the way to it.", b.Addr)
}

// othersToStart returns what to add to the repair of the last backend if that still runs, and others
// are stopped: it may only fail under their load.
func othersToStart(absent []absence, last absence) string {
	refuses := func(a absence) bool { return !a.isBackup && errors.Is(a.failure, syscall.ECONNREFUSED) }
	if last.cause != failsChecks || isUnconnected(last.failure) || !slices.ContainsFunc(absent, refuses) {
		return ""
	}
	return " If it is only overloaded, start the backends that refuse connections."
}

// hasOtherRole reports whether a check has found a replica in place of a primary, or the reverse. That is no fault of the backend.
func hasOtherRole(err error) bool {
	return errors.Is(err, check.ErrReplica) || errors.Is(err, check.ErrPrimary)
}

// isUnanswered reports whether a connection or a check has timed out, or found no way. That does not tell which end is at fault.
func isUnanswered(err error) bool {
	return isTimeout(err) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.EHOSTDOWN)
}

// checkMayBeWrong reports whether a check has failed for another reason than the network, a timeout or a full backend.
func checkMayBeWrong(err error) bool {
	return err != nil && !problem.IsOfNetwork(err) && !errors.Is(err, check.ErrUnknown)
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ETIMEDOUT)
}
