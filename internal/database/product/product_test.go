package product

import (
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/database"
)

// TestProgramForRedis: the daemon does not start the installed program for Redis. It starts each
// other one.
func TestProgramForRedis(t *testing.T) {
	folder := t.TempDir()
	config := filepath.Join(folder, "redis.conf")
	for command, want := range map[string]string{
		"/usr/share/murakumo/murakumo-redis " + config:             "cannot read " + config,
		"/usr/local/share/murakumo/murakumo-redis " + config:       "cannot read " + config,
		folder + "/murakumo-redis " + config:                       "refuse to run",
		folder + "/share/murakumo/murakumo-redis " + config + " x": "refuse to run",
	} {
		_, err := Of("program").New(database.ServerOptions{Command: strings.Fields(command)}).Poll(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", command, err, want)
		}
	}
}

// TestKeys: an alias can have each product, and no other one.
func TestKeys(t *testing.T) {
	var keys []string
	for _, p := range All {
		keys = append(keys, p.Key)
		if Of(p.Key).New == nil {
			t.Errorf("%s has no server", p.Key)
		}
	}
	if got, want := strings.Join(config.DatabaseKinds, " "), strings.Join(keys, " "); got != want {
		t.Errorf("the configuration knows %s, and this table %s", got, want)
	}
}
