package gossip

import (
	"log/slog"

	"murakumo/internal/core/catalog"
)

// messageHeader starts a message of another part of the daemon. No heartbeat begins with a zero.
const messageHeader = heartbeatHeader + "\x00"

// maxMessage is the longest message: a UDP packet with encryption. IP divides it where needed.
const maxMessage = 60_000

// Send sends a message to another daemon, where Config.OnMessage takes it. It does not block. Like any
// packet, a message can get lost.
func (g *Gossip) Send(to catalog.Owner, b []byte) {
	if _, err := g.running(); err != nil {
		return // no peer can respond yet
	}
	if len(b) > maxMessage {
		g.log.Limited(slog.LevelError, "message", "gossip: a message is too long to be sent", "peer", to.String(), "bytes", len(b))
		return
	}
	g.sendDirect(append([]byte(messageHeader), b...), g.address(to))
}
