package survey

import (
	"slices"
	"sync"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// namesakes finds the services of this host whose name another host has taken. The records alone do not show
// that: a service that was added under the name of a host looks the same, and harms nobody.
type namesakes struct {
	mu sync.Mutex
	// served has the names of the file that this daemon has published while no host had them.
	served map[string]bool
}

// problems notes which names are free, and returns those that no longer are.
func (n *namesakes) problems(t targets) (all []problem.Problem) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.served
	n.served = map[string]bool{}
	isOfHost := func(e catalog.Entry) bool { return e.Priority == catalog.Origin }
	for _, a := range t.cfg.Aliases {
		name := t.view.Name(a.Name)
		if a.Priority != catalog.Master || len(name.Of(t.view.Self())) == 0 { // another priority may stand in for a host
			continue
		}
		host := slices.IndexFunc(name.Entries(), isOfHost)
		isFree := t.known == allNames && host < 0 && !slices.ContainsFunc(name.Hidden(), isOfHost)
		if n.served[a.Name] = before[a.Name] || isFree; n.served[a.Name] && host >= 0 {
			p := problem.NameTaken.With(problem.OfNamesake{Alias: a.Name, Namesake: name.Entries()[host].Owner})
			if d := t.cfg.Duty(a.Name); d != nil && len(d.VIPs) > 0 { // clients of those addresses are still served
				p.Clients = problem.SomeClients
			}
			all = append(all, p)
		}
	}
	return all
}

func (n *namesakes) wasServed(name string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.served[name]
}
