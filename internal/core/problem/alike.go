package problem

import "fmt"

// This file keeps the problems of a host with many services small on their way to other hosts.

// maxAlso bounds the further aliases of one problem.
const maxAlso = 2000

// Likeness is equal for problems that differ only in their alias and their time.
func (p Problem) Likeness() string {
	return fmt.Sprintf("%s %d %v %v %q", p.Code, p.Severity, p.Host, p.Peers, p.Arguments)
}

// Fold returns the first problems, up to a limit. A later one that is like one of them is added to
// its Also. omitted is the number of the others.
func Fold(all []Problem, limit int) (kept []Problem, omitted int) {
	like := map[string]int{} // an index of kept
	for _, p := range all {
		at, isKnown := like[p.Likeness()]
		switch {
		case len(kept) < limit:
			if p.Alias != "" {
				like[p.Likeness()] = len(kept)
			}
			kept = append(kept, p)
		case isKnown && p.Alias != "" && len(kept[at].Also) < maxAlso:
			kept[at].Also = append(kept[at].Also, p.Alias)
		default:
			omitted++
		}
	}
	return kept, omitted
}

// Unfold returns the problem once for each of its aliases.
func (p Problem) Unfold() []Problem {
	aliases := append([]string{p.Alias}, p.Also[:min(len(p.Also), maxAlso)]...)
	all := make([]Problem, len(aliases))
	for i, alias := range aliases {
		all[i] = p
		all[i].Alias, all[i].Also = alias, nil
	}
	return all
}
