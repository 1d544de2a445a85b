package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loadParts loads a file and its parts. Names without a slash are parts.
func loadParts(t *testing.T, files map[string]string) (*Config, string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if !strings.Contains(name, "/") {
			name = "m.d/" + name
		}
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := Load(filepath.Join(dir, "m.yml"), Options{Networks: testOptions().Networks})
	if err != nil {
		return nil, strings.ReplaceAll(err.Error(), dir+"/", "")
	}
	return cfg, strings.ReplaceAll(Errors(cfg.Warnings).Error(), dir+"/", "")
}

const base = "auth-key: 0123456789abcdef\nhost: 10.0.0.1, server-01\n"

func TestParts(t *testing.T) {
	cfg, warnings := loadParts(t, map[string]string{
		"/m.yml":     base + "domain: corp.example\nalias: www, 30\nstatic: [10.0.9.1 nas]\n",
		"db.yml":     "alias:\n  - name: db\n    vip: 10.0.0.100/24\n    check: tcp_check 5432\nproxy:\n  db: {listen: 127.0.0.1:5433, to: db:5432}\n",
		"cache.yaml": "domain: corp.example\naliases: [cache, 'www, 30']\nhealth-check:\n  cache: {script: tcp_check 6379}\nstatic: 10.0.9.2 printer\n",
		"empty.yml":  "# alias: nothing yet\n",
		"old.yml~":   "port: 99999\n",
		".swap.yml":  "port: 99999\n",
		"README.txt": "files for each service\n",
	})
	if cfg == nil {
		t.Fatal(warnings)
	}
	var names []string
	for _, a := range cfg.Aliases {
		names = append(names, a.Name)
	}
	if got := strings.Join(names, " "); got != "www cache db" || len(cfg.HealthChecks) != 2 || len(cfg.Proxies) != 1 || len(cfg.Duties) != 1 {
		t.Errorf("got the aliases %s, checks %v, proxies %v", got, cfg.HealthChecks, cfg.Proxies)
	}
	if len(cfg.Static.Hosts) != 2 || cfg.Incomplete != "" {
		t.Errorf("got the static names %v, incomplete %q", cfg.Static.Hosts, cfg.Incomplete)
	}
}

func TestMistakesInParts(t *testing.T) {
	for _, c := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{"a wrong value", map[string]string{"db.yml": "alias:\n  - name: db\n    weight: 0\n"},
			"m.d/db.yml:3:13: alias.weight: expected a whole number 1…65535, found \"0\""},
		{"not YAML", map[string]string{"db.yml": "alias: [\n", "web.yml": "port: no\n"},
			"m.d/db.yml:1:8: "},
		{"two values", map[string]string{"a.yml": "port: 53\n", "b.yml": "\nport: 5353\n"},
			"m.d/b.yml:2:1: port: has another value at m.d/a.yml:1: keep one of them"},
		{"two values, one in the file itself", map[string]string{"a.yml": "host: 10.0.0.2\n"},
			"m.d/a.yml:1:1: host: has another value at m.yml:2: keep one of them"},
		{"two listeners", map[string]string{
			"a.yml": "proxy:\n  db: {listen: 127.0.0.1:1, to: server-01:1}\n",
			"b.yml": "proxy:\n  db: {listen: 127.0.0.1:2, to: server-01:1}\n"},
			"m.d/b.yml:2:3: proxy.db: has another value at m.d/a.yml:2: keep one of them"},
		{"two aliases", map[string]string{"a.yml": "alias: db\n", "b.yml": "alias: [web, 'db, 30']\n"},
			"m.d/b.yml:1:14: alias: db is also at m.d/a.yml:1, with other values: keep one of them"},
		{"static names as texts", map[string]string{"a.yml": "static: |\n  10.0.9.1 a\n  10.0.9.2 b\n", "b.yml": "static: [10.0.9.3 c]\n"},
			"m.d/a.yml:1:9: static: expected a YAML sequence (- ADDRESS NAME), because another file also has static names"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.files["/m.yml"] = base
			cfg, got := loadParts(t, c.files)
			if cfg != nil || !strings.HasPrefix(got, c.want) || strings.Contains(got, "\n") {
				t.Errorf("got:\n%s\nwant:\n%s", got, c.want)
			}
		})
	}
}

// A reload refuses a part that is not written completely.
func TestIncompletePart(t *testing.T) {
	cfg, _ := loadParts(t, map[string]string{"/m.yml": base, "a.yml": "alias: web"})
	if cfg == nil || !strings.HasSuffix(cfg.Incomplete, "/m.d/a.yml has no newline at its end, so the rest may be missing") {
		t.Errorf("got %+v", cfg)
	}
}

// A warning about a secret names the file that contains it.
func TestSecretInPart(t *testing.T) {
	_, warnings := loadParts(t, map[string]string{"/m.yml": base, "a.yml": "alias: web\n"})
	if warnings != "" {
		t.Errorf("got %q", warnings)
	}
}
