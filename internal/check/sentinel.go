package check

import (
	"context"
	"errors"
	"net"
	"strconv"

	"murakumo/internal/check/expr"
)

func init() { newProbe["sentinel_check"] = sentinelCheck }

// sentinelCheck asks a Sentinel of Redis whether this host has the master. The role of the server does not tell that:
// after a failover, the old master keeps its role for seconds, and what it accepts then gets lost.
func sentinelCheck(c expr.Call) Probe {
	address := hostPort(c.Text("host"), c.Int("port"))
	return func(ctx context.Context) error {
		return withConn(ctx, "sentinel", "tcp", address, func(conn *limitedConn) error {
			conn, err := startOptionalTLS(ctx, conn, c)
			if err != nil {
				return err
			}
			r := newRedisClient(ctx, conn)
			if c.Value("password") != nil {
				if err := r.expect("OK", "AUTH", c.Text("password")); err != nil {
					return err
				}
			}
			master, err := r.first("SENTINEL", "get-master-addr-by-name", c.Text("master"))
			if errors.Is(err, errNoList) {
				return failf("it monitors no master named %s", own(strconv.Quote(c.Text("master"))))
			} else if err != nil {
				return err
			}
			return expectThisHost(ctx, master)
		})
	}
}

// expectThisHost returns an error unless a master's name or address is that of an interface of this host.
func expectThisHost(ctx context.Context, master string) error {
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", master)
	if err != nil {
		// The error has the name, which is the server's text.
		return failure{textf("looking up the name of the master has failed").with(err.Error()), []error{err}}
	}
	isOwn, err := hasAnyAddress(addresses...)
	if err != nil {
		return cannotTell(failf("reading the addresses of this host: %s", err))
	}
	if !isOwn {
		return failf("the master is %s, which is not this host", otherHost(master, ""))
	}
	return nil
}
