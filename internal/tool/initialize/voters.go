package initialize

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/config"
	"murakumo/internal/config/setup"
	"murakumo/internal/lib/terminal"
)

// This file finds out which voters a host gets.

// voterSources is what names voters. Each list can be empty.
type voterSources struct {
	flag    []netip.Addr
	files   []netip.Addr // that init leaves as they are
	cluster []netip.Addr // of the host that this one joins
	daemon  []netip.Addr // that runs here
	// join is that of --join.
	join string
	// unanswered is why that host has not said whether it has voters.
	unanswered error
}

// chosenVoters are the voters of a host, and the lines that init prints about them.
type chosenVoters struct {
	all           []netip.Addr
	from, warning string
}

// errNoVoters is returned for a database or a fence without voters.
var errNoVoters = errors.New("--voters is missing: the addresses of three hosts that decide together which one is active, such as --voters 10.0.0.1,10.0.0.2,10.0.0.3; one of them can be without the service")

// choose returns the voters. needed reports that the host has a database or a fence.
func (s voterSources) choose(needed bool) (v chosenVoters, err error) {
	switch {
	case s.flag != nil && s.files != nil && !sameHosts(s.flag, s.files):
		return v, fmt.Errorf("nothing was changed, because the files of this host have the voters %s: leave --voters out, or first change voters there", addresses(s.files))
	case s.files != nil:
		v.all = s.files
	case s.flag != nil:
		v.all = s.flag
	case s.cluster != nil:
		v.all, v.from = s.cluster, s.join
	case s.daemon != nil:
		v.all = s.daemon
	case s.unanswered != nil:
		return v, fmt.Errorf("nothing was changed, because the voters of %s are not known: %w. Run this again, or name them with --voters", s.join, s.unanswered)
	case needed && s.join != "":
		return v, fmt.Errorf("%w. %s runs without voters: if it has just got some, restart its daemon first", errNoVoters, s.join)
	case needed:
		return v, fmt.Errorf("%w. If another host has them, use --join with its address", errNoVoters)
	}
	if s.unanswered != nil {
		v.warning = fmt.Sprintf("the voters were not compared with those of %s: %v", s.join, s.unanswered)
	}
	if s.cluster != nil && !sameHosts(v.all, s.cluster) {
		v.warning = fmt.Sprintf("%s runs with other voters, %s: all hosts need the same ones", s.join, addresses(s.cluster))
	}
	return v, nil
}

func (v chosenVoters) print(std stdio) {
	if v.from != "" {
		fmt.Fprintf(std.out, "voters         %s, as on %s\n", addresses(v.all), v.from)
	}
	if v.warning != "" {
		fmt.Fprintf(std.out, "warning        %s\n", v.warning)
	}
}

// findVoters adds the flag and the cluster to the sources, and chooses. It asks on a terminal if none of them has voters.
// contact is a configuration with the key and the gossip port of the cluster, and keyFrom is where that key comes from.
func (c *command) findVoters(ctx context.Context, h setup.Host, s voterSources, contact config.Config, keyFrom string, std stdio) (v chosenVoters, err error) {
	if s.flag, err = parseVoters(c.Voters); err != nil {
		return v, err
	}
	if s.join = c.Join; s.join != "" {
		// A host that is alone by mistake would take the virtual IP from the cluster.
		contact.InitialNodes = splitList(s.join)
		switch s.cluster, err = gossip.AskVoters(ctx, &contact); {
		case errors.Is(err, gossip.ErrVotersUnknown):
			s.unanswered = err
		case errors.Is(err, gossip.ErrTooOld):
			return v, fmt.Errorf("nothing was changed, because this host cannot join %s: %w", s.join, err)
		case err != nil:
			return v, fmt.Errorf("nothing was changed, because this host cannot join with the auth-key from %s: %w", keyFrom, err)
		}
	}
	v, err = s.choose(h.Service.Database != "" || h.Service.Fence)
	if !errors.Is(err, errNoVoters) || !terminal.Is(std.in) {
		return v, err
	}
	fmt.Fprintf(std.out, "Three hosts decide together which one is active. One of them can be without the service.\naddresses of the two others, besides %v: ", h.Address)
	text, err := terminal.ReadLine(std.in, false)
	if err != nil {
		return v, fmt.Errorf("read the addresses: %w", err)
	}
	v.all, err = parseVoters(h.Address.String() + " " + text)
	return v, err
}

// standIns are the voters of a configuration that is checked before the real ones are known. No host has these addresses (RFC 5737).
var standIns = []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.3")}

// firstVoters is findVoters for a host that gets its whole configuration. old is that of the running daemon, nil for none.
// It also returns a configuration with which the host can ask the cluster.
func (c *command) firstVoters(ctx context.Context, h setup.Host, old *config.Config, key setup.File, source string, std stdio) (chosenVoters, *config.Config, error) {
	h.Voters = standIns
	plan := setup.Decide(h)
	cfg, err := check(h, plan, key, config.Options{})
	if err != nil {
		return chosenVoters{}, nil, err
	}
	s := voterSources{daemon: votersOf(old)}
	if !slices.Equal(votersOf(cfg), standIns) {
		s.files = votersOf(cfg)
	} else if s.daemon == nil { // an earlier init may have written them to a file that ends now
		before, _ := config.Load(h.Config, config.Options{AcceptMisread: true})
		s.daemon = votersOf(before)
	}
	from := "standard input"
	if source == keyExists {
		from = key.Path
	}
	voters, err := c.findVoters(ctx, h, s, *cfg, from, std)
	return voters, cfg, err
}

// votersOf returns the voters of a configuration, which can be nil.
func votersOf(cfg *config.Config) []netip.Addr {
	if cfg == nil || cfg.Arbiter == nil {
		return nil
	}
	return cfg.Arbiter.Voters
}

// parseVoters reads addresses that are separated by commas or spaces. How many there have to be, the configuration knows.
func parseVoters(text string) (all []netip.Addr, err error) {
	for _, word := range splitList(text) {
		a, err := netip.ParseAddr(word)
		if err != nil {
			return nil, fmt.Errorf("--voters: expected the address of a host, found %q", word)
		}
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all, nil
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
}

func sameHosts(a, b []netip.Addr) bool {
	sorted := func(all []netip.Addr) []netip.Addr { return slices.SortedFunc(slices.Values(all), netip.Addr.Compare) }
	return slices.Equal(sorted(a), sorted(b))
}

// addresses returns a list for people.
func addresses(all []netip.Addr) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(all), "[]"), " ", ", ")
}
