package doctor

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
)

// This file finds what a verdict says after its causes, as "Also".

// possibleCauses returns the findings that may be behind the causes of a state, which began at a time. One is a file that
// is not in use on their hosts, another one a part or a backend that they need.
// The others count only if no cause says more than that tests fail, or that a host takes over.
func (a Assessment) possibleCauses(causes []Finding, began time.Time) (all []Finding) {
	isExplained := slices.ContainsFunc(causes, func(c Finding) bool { return !isSymptom(c.Code) && c.Code != problem.TakingOver.Code })
	for _, f := range slices.Concat(a.listed, a.quiet) { // a drain with an end is quiet
		withholds := func(cause Finding) bool { return a.withholdsBackend(f, cause) }
		if slices.ContainsFunc(causes, withholds) && !(Verdict{Causes: causes}).Tells(f) && len(all) < maxCauses {
			all = append(all, f)
		}
	}
	withheld := slices.Clone(all)
	for _, f := range a.listed {
		mayBeBehind := func(cause Finding) bool {
			switch sharesHost := slices.ContainsFunc(f.hosts, cause.IsOn); {
			case f.Code == problem.FileRefused.Code:
				return sharesHost
			case f.isNeededBy(cause): // one host stands for all with that cause
				return f.Host == cause.Host
			case f.Code == problem.NoBackend.Code && cause.Code == problem.CheckFails.Code: // the check can use that listener, too
				return sharesHost && a.isOfTestedListener(f, cause)
			case isExplained:
				return false
			case f.Code == problem.CheckFails.Code: // on any host: that may be why the service has left it
				return f.Alias == cause.Alias && !began.IsZero() && f.Since.Sub(began).Abs() <= noticedTogether
			default:
				return sharesHost && isSymptom(cause.Code) && a.isWarningBeside(f, cause)
			}
		}
		told := Verdict{Causes: causes, Also: withheld}
		if slices.ContainsFunc(causes, mayBeBehind) && !told.Tells(f) && len(all) < maxCauses {
			all = append(all, f)
		}
	}
	return all
}

// isNeededBy reports whether a finding is about a part of a host without which a listener or a check can fail:
// its network, or its DNS server.
func (f Finding) isNeededBy(cause Finding) bool {
	if cause.Kind == problem.KindListener {
		return f.Code == problem.Alone.Code
	}
	if f.Code == problem.DNSPortLeft.Code {
		return cause.Code == problem.CheckFails.Code && f.Arguments["service"] == cause.Alias
	}
	// Hosts of 0.12 name the kind of a failed check only in the detail.
	failsAtDNS := strings.Contains(cause.Arguments["detail"], "dns_check") && (cause.Code == problem.CheckFails.Code || isSymptom(cause.Code))
	return failsAtDNS && f.Code == problem.NoDNS.Code
}

// isOfTestedListener reports whether a finding is about a listener that the client check of a service tests, on a host where a check of that service fails.
func (a Assessment) isOfTestedListener(f, check Finding) bool {
	return slices.ContainsFunc(check.hosts, func(host netip.Addr) bool {
		return slices.ContainsFunc(a.Member(host).Facts.Listeners, func(l Listener) bool {
			return f.IsOfListener(l.Name) && slices.Contains(l.TestedBy, check.Alias)
		})
	})
}

// isWarningBeside reports whether a fault of a listener or a database has begun together with the failure of its client check.
func (a Assessment) isWarningBeside(f, check Finding) bool {
	isOfServer := f.Kind == problem.KindListener || f.Kind == problem.KindDatabase
	isOfService := f.Alias == check.Alias || a.isOfTestedListener(f, check)
	return isOfServer && isOfService && f.Severity() >= problem.Warning && f.Since.Sub(check.Since).Abs() <= noticedTogether
}
