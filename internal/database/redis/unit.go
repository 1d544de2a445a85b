package redis

import (
	"context"

	"murakumo/internal/database/service"
)

// SystemdUnit is part of [program.Builtin]. It returns the unit of the server's process.
func (c *controller) SystemdUnit(ctx context.Context) string {
	s, err := c.config.read(ctx)
	if err != nil {
		return ""
	}
	p, err := c.server.process(s)
	if err != nil {
		return ""
	}
	defer p.Release()
	return service.UnitOf(p.Pid)
}
