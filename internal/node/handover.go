package node

import (
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/host/vip"
	"murakumo/internal/lib/handover"
	"murakumo/internal/serve/dns/server"
	"murakumo/internal/serve/proxy"
)

// handedOver is what a node hands over to the next one on its host, which may be of another version.
type handedOver struct {
	Sockets     []handover.Socket  `json:"sockets"`
	Connections []proxy.Connection `json:"connections"`
	// Configuration is a file that starts the same node, with the secrets that this one read from other files.
	Configuration string            `json:"configuration"`
	Secrets       map[string]string `json:"secrets"`
	// HTTP is the socket of http-address. It is not one of Sockets, because the load balancer closes
	// those that it does not need.
	HTTP []handover.Socket `json:"http,omitempty"`
}

// Previous is the previous node on this host, as far as it was handed over.
type Previous struct {
	handedOver
	files handover.Files
	err   error
}

// Receive reads what the previous node handed over, and closes from. It returns nil if from is nil.
func Receive(from *os.File) *Previous {
	if from == nil {
		return nil
	}
	defer from.Close()
	p := &Previous{}
	p.files, p.err = handover.Receive(from, &p.handedOver)
	return p
}

// Choose returns the configuration for the next node: that of the file at path, or that of the previous node if the file has
// a mistake or its DNS port is not free. A restart must not move the duties of this host. refused is the reason, nil for none.
// p may be nil.
func (p *Previous) Choose(path string, load func() (*config.Config, error)) (cfg *config.Config, refused error) {
	cfg, refused = load()
	if p == nil {
		return cfg, refused
	}
	if refused == nil && !p.mayLeaveDNSPort(cfg) {
		refused = server.CanListen(cfg.DNS, p.Sockets)
	}
	if refused != nil {
		kept, err := p.configuration(path)
		if err != nil {
			return nil, refused
		}
		cfg = kept
	}
	return cfg, refused
}

// mayLeaveDNSPort reports whether a check tests the DNS port, and the previous node did not have it. Then it is no
// mistake of the file that the port is taken, and not even a test may open it: see listenDNS.
func (p *Previous) mayLeaveDNSPort(cfg *config.Config) bool {
	hasPort := func(s handover.Socket) bool { return strings.HasSuffix(s.Address, ":"+strconv.Itoa(int(cfg.Port))) }
	if len(cfg.DNSPortChecks(vip.IsLocal)) == 0 || slices.ContainsFunc(p.Sockets, hasPort) {
		return false
	}
	kept, err := p.configuration(cfg.Path)
	return err == nil && kept.Port == cfg.Port // otherwise it may have served DNS at another port
}

// configuration returns that of the previous node.
func (p *Previous) configuration(path string) (*config.Config, error) {
	return config.Parse(path, []byte(p.Configuration), config.Options{Daemon: true, Running: true, Secrets: p.Secrets})
}

// takeOver returns the sockets and connections of the previous node. p may be nil.
func (p *Previous) takeOver(log *slog.Logger) (sockets, http *handover.Sockets, open []proxy.Connection) {
	if p == nil {
		return new(handover.Sockets), new(handover.Sockets), nil
	}
	if p.err != nil {
		log.Error("cannot take over from the previous daemon; its proxied connections are closed", "error", p.err)
	}
	defer p.files.Close()
	sockets, http = handover.NewSockets(p.Sockets, p.files), handover.NewSockets(p.HTTP, p.files)
	for _, c := range p.Connections {
		if fds, ok := p.files.Take(c.FDs...); ok {
			c.FDs = fds
			open = append(open, c)
		}
	}
	log.Info("took over from the previous daemon", "sockets", len(p.Sockets)+len(p.HTTP), "connections", len(open))
	return sockets, http, open
}

// HandOver makes Run end as with [Core.Keep], and hand over its listening sockets and proxied
// connections to the next node. Without it, a node that keeps its duties stops after its connections
// have ended, at the latest after their drain-timeout. Call it before Run's context ends.
func (n *Node) HandOver(to *handover.Sender) {
	n.Keep()
	n.next.Store(to)
}

func (n *Node) handOver(to *handover.Sender) {
	sockets, open := n.proxy.HandOver()
	cfg := n.config()
	all := handedOver{append(sockets, n.sockets.Copies()...), open, string(cfg.YAML()), cfg.FileSecrets(), nil}
	if n.web != nil {
		all.HTTP = n.web.Sockets.Copies()
	}
	var fds []int
	for _, s := range slices.Concat(all.Sockets, all.HTTP) {
		fds = append(fds, s.FD)
	}
	for _, c := range all.Connections {
		fds = append(fds, c.FDs...)
	}
	if err := to.Send(all, fds); err != nil {
		n.log.Error("cannot hand over to the next daemon; proxied connections are closed", "connections", len(open), "error", err)
	}
}
