package problem

import (
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/lib/shell"
)

// Problem is a row with its arguments.
type Problem struct {
	Row
	// Host has the problem. A part leaves it empty for its own host.
	Host  netip.Addr `json:"host,omitzero"`
	Alias string     `json:"alias,omitempty"`
	// Also are further aliases that have the same problem; see [Fold].
	Also []string `json:"also,omitempty"`
	// Only limits the effect of a problem without an alias to these aliases.
	Only []string `json:"only,omitempty"`
	// Fails are the services whose clients would meet the problem if its host were active. That is a
	// doubt only while another host of the service has no such problem.
	Fails     []string          `json:"fails,omitempty"`
	Peers     []netip.Addr      `json:"peers,omitempty"`
	Since     time.Time         `json:"since,omitzero"` // zero: not known
	Arguments map[string]string `json:"arguments,omitempty"`
	// Faults are its precise causes, if they are known. An argument has them as a sentence, too, for
	// the texts of its row.
	Faults Faults `json:"faults,omitempty"`
	// Run names the run of a server in which it was found; "": it is about none. It stays on its host.
	Run string `json:"-"`
	// Manner is a word or a few for how a listener or its backends fail, what a unit that is down does, or which
	// upstreams fail. The journal gets another entry when it changes. It stays on its host.
	Manner string `json:"-"`
}

// maxArgument is the longest argument in bytes. Hooks and checks can report pages.
const maxArgument = 1000

// With returns the problem with these arguments, and with the faults that an error among them carries.
func (t Typed[A]) With(arguments A) Problem {
	p := Problem{Row: t.Row, Arguments: map[string]string{}}
	fields := reflect.ValueOf(arguments)
	for i, name := range argumentNames(fields.Type()) {
		switch value := fields.Field(i).Interface(); name {
		case "alias":
			p.Alias = value.(string)
		case "since":
			p.Since = value.(time.Time)
		case "peers":
			p.Peers, _ = value.([]netip.Addr)
			if peer, _ := value.(netip.Addr); peer.IsValid() {
				p.Peers = []netip.Addr{peer}
			}
		default:
			p.Arguments[name] = shorten(format(value))
			if err, isError := value.(error); isError {
				p.Faults = FaultsIn(err)
			}
		}
	}
	return p
}

// shorten cuts an argument that is too long.
func shorten(text string) string {
	if len(text) > maxArgument {
		return strings.ToValidUTF8(text[:maxArgument], "") + "…"
	}
	return text
}

// Because returns the problem with its precise causes.
func (p Problem) Because(faults Faults) Problem {
	p.Faults = faults
	return p
}

// InManner returns the problem with its manner.
func (p Problem) InManner(manner string) Problem {
	p.Manner = manner
	return p
}

// Harm returns what the problem means for clients, or else what its row says.
func (p Problem) Harm() Harm {
	if p.Clients != Harmless {
		return p.Clients
	}
	row, _ := Lookup(p.Code)
	return row.Clients
}

// EffectOn returns what the problem means for an alias on its host.
func (p Problem) EffectOn(alias string) Effect {
	isForAll := p.Alias == "" && p.Only == nil
	if isForAll || p.Alias == alias || slices.Contains(p.Only, alias) {
		return p.Effect
	}
	return 0
}

// CanExplain reports whether another problem can follow from this one, by its code, alias, listener
// and unit. The caller compares their hosts.
func (p Problem) CanExplain(other Problem) bool {
	otherAlias := p.Alias != "" && p.Alias != other.Alias
	otherListener := p.OwnListener && p.Arguments["listener"] != other.Arguments["listener"]
	unit, itsUnit := p.Arguments["unit"], other.Arguments["unit"]
	otherUnit := unit != "" && itsUnit != "" && unit != itsUnit
	return !otherAlias && !otherListener && !otherUnit && slices.Contains(p.Explains, other.Code)
}

// At returns the problem of another host.
func (p Problem) At(host netip.Addr) Problem {
	p.Host = host
	return p
}

// argumentNames returns the names by which texts know the fields of a struct.
func argumentNames(t reflect.Type) (names []string) {
	for i := range t.NumField() {
		name := strings.ToLower(t.Field(i).Name)
		if name == "peer" {
			name = "peers"
		}
		names = append(names, name)
	}
	return names
}

// format returns an argument as people read it.
func format(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case []string:
		return strings.Join(v, ", ")
	case time.Duration:
		return fmt.Sprintf("%.1f s", v.Seconds())
	}
	return fmt.Sprint(value)
}

var placeholder = regexp.MustCompile(`\{[a-z]+\}`)

// placeholders returns the names of the arguments that a text of a row has.
func placeholders(text string) (names []string) {
	for _, found := range placeholder.FindAllString(text, -1) {
		names = append(names, found[1:len(found)-1])
	}
	return names
}

// Key is equal for two reports of the same fault, also by different hosts.
type Key string

// Key returns what tells the problem from others: its code, its alias, and the arguments in its title.
func (p Problem) Key() Key {
	parts := []string{string(p.Code), p.Alias}
	for _, name := range placeholders(p.Title) {
		if parts = append(parts, p.Arguments[name]); name == "peers" {
			parts = append(parts, fmt.Sprint(p.Peers))
		}
	}
	return Key(strings.Join(parts, "\x00"))
}

// Words are the texts of a problem.
type Words struct{ Title, Reason, Remedy string }

// Text returns the title with the reason.
func (w Words) Text() string {
	if w.Reason == "" {
		return w.Title
	}
	return w.Title + ": " + w.Reason
}

// Words returns the texts with their arguments. host and peers are the names of those hosts.
// Arguments stay text: braces in them mean nothing. If a fault has a remedy, the remedies of the
// faults leave the reason, and replace the remedy of the row.
func (p Problem) Words(host, peers string) Words {
	fill := func(text string) string {
		text = shell.QuoteIn(shell.QuoteIn(text, "{alias}", p.Alias), "{to}", p.Arguments["to"])
		return placeholder.ReplaceAllStringFunc(text, func(found string) string {
			switch name := found[1 : len(found)-1]; name {
			case "host":
				return host
			case "peers":
				return peers
			case "alias":
				return p.Alias
			default:
				return p.Arguments[name]
			}
		})
	}
	if remedies := p.Faults.remedies(); len(remedies) > 0 {
		remedy := joinSentences(append(remedies, fill(p.Besides)))
		return Words{Title: fill(p.Title), Reason: p.Faults.mergeInto(fill(p.Reason)), Remedy: remedy}
	}
	return Words{Title: fill(p.Title), Reason: fill(p.Reason), Remedy: fill(p.Remedy)}
}

// Arguments that many rows have.
type (
	// None is for rows without arguments.
	None struct{}
	// Failure is what failed on a host.
	Failure struct{ Error error }
	// Detail is what a part found, in its own words.
	Detail struct{ Detail string }
	// OfAlias is for rows that name an alias and nothing else.
	OfAlias struct{ Alias string }
	// AliasDetail is what a part found about an alias, in its own words.
	AliasDetail struct {
		Alias, Detail string
		Since         time.Time
	}
	// OfPeer names another host.
	OfPeer struct{ Peer netip.Addr }
	// OfPeers names several.
	OfPeers struct {
		Peers []netip.Addr
		Since time.Time
	}
)
