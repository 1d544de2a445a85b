package node_test

import (
	"context"
	"fmt"
	"net"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/node"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// A service that listens at all addresses can start after the daemon, as it does after a reboot.
func TestServiceKeepsItsPort(t *testing.T) {
	port := needs.FreePort("127.0.0.1")
	text := fmt.Sprintf(`
auth-key: a key of this test alone
host: 127.0.0.1, here
socket: %[1]s/s
working-dir: %[1]s
proxy:
  web: {listen: "127.0.0.1:%[2]s", backends: "127.0.0.2:%[2]s"}
`, t.TempDir(), port)
	startDaemon := func() (stop func()) {
		cfg, err := config.Parse("murakumo.yml", []byte(text), config.Options{})
		if err != nil {
			t.Fatal(err)
		}
		cfg.Port, cfg.Gossip.Port = 0, 0 // no DNS, and any free port
		var log logtest.Log
		n, err := node.New(cfg, node.Env{Log: log.Logger()}, "test")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- n.Run(ctx) }()
		log.Await(t, 1, "listener=web") // it listens, or leaves the port
		return func() {
			cancel()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	}
	startService := func() net.Listener {
		service, err := net.Listen("tcp4", ":"+port)
		if err != nil {
			t.Fatalf("the service cannot start: %v", err)
		}
		return service
	}

	service := startService()
	stop := startDaemon()
	stop()
	service.Close()

	defer startDaemon()()
	startService().Close()
}
