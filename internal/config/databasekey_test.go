package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const keyOfCluster, keyOfData = "a secret of the cluster", "a secret of the data hosts"

// withDatabaseKey parses a file whose databases db and shop have this value as their key.
func withDatabaseKey(key string, o Options) (*Config, error) {
	if key != "" {
		key = ", key: " + key
	}
	return Parse("f", []byte("auth-key: "+keyOfCluster+"\nhost: 10.0.0.1, web-01\narbiter: {voters: [10.0.0.1, 10.0.0.2, 10.0.0.3]}\nalias:\n"+
		"- {name: db, postgres: {data: /data/db"+key+"}}\n- {name: shop, mysql: {data: /data/shop"+key+"}}\n"), o)
}

func mustHaveDatabaseKey(t *testing.T, key string) *Config {
	t.Helper()
	c, err := withDatabaseKey(key, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestDatabaseKeys(t *testing.T) {
	// If this changes, the servers of different releases refuse each other.
	const derived = "9ee21b43e1d958942c3812e89b5acb5f17320791c1e5016997cf07b0c2d9dd67"
	for key, want := range map[string]struct {
		passwords []string
		required  bool
	}{
		"":                              {[]string{keyOfCluster}, false},
		"auth-key":                      {[]string{keyOfCluster}, false},
		"[auth-key, " + keyOfData + "]": {[]string{keyOfCluster, derived}, false},
		"[" + keyOfData + ", auth-key]": {[]string{derived, keyOfCluster}, false},
		keyOfData:                       {[]string{derived}, true},
	} {
		c := mustHaveDatabaseKey(t, key)
		db := c.Duty("db")
		if got := db.PasswordKeys(c.AuthKeys); !slices.Equal(got, want.passwords) || db.Keyring().Required != want.required {
			t.Errorf("key: %s: the passwords follow from %q; %+v", key, got, db.Keyring())
		}
		if slices.Contains(c.Duty("shop").PasswordKeys(c.AuthKeys), derived) {
			t.Errorf("key: %s: two databases have the same passwords", key)
		}
		if again, err := Parse("f", c.YAML(), Options{}); err != nil || Diff(c, again) != nil {
			t.Errorf("key: %s: printed and read again, it differs: %v", key, err)
		}
	}
}

func TestDatabaseKeyMistakes(t *testing.T) {
	for key, want := range map[string]string{
		keyOfCluster:      "is the auth-key, which every host has",
		"/nowhere/db.key": "copy it from a data host",
		"[]":              "expected a text",
		"[a, b, c, d, e]": "at most 4",
	} {
		if _, err := withDatabaseKey(key, Options{}); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), keyOfCluster) {
			t.Errorf("key: %s: %v", key, err)
		}
	}
	if _, err := withDatabaseKey("/nowhere/db.key", Options{Running: true}); err == nil {
		t.Error("a running node continues without the key")
	}
}

// A reload takes another key, also from the same file, and the log does not show it.
func TestDatabaseKeyInReload(t *testing.T) {
	file := filepath.Join(t.TempDir(), "db.key")
	inFile := func(secret string) *Config {
		if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		return mustHaveDatabaseKey(t, file)
	}
	now := mustHaveDatabaseKey(t, "")
	for _, next := range []*Config{mustHaveDatabaseKey(t, keyOfData), inFile(keyOfData), inFile("another secret of the data hosts")} {
		taken := WhileRunning(now, next)
		changes := Diff(now, taken)
		if len(changes) != 2 || changes[0].Key != "alias.db.postgres.key" || changes[0].New != "1 key" || strings.Contains(changes[0].Old, "secret") {
			t.Errorf("changes: %+v", changes)
		}
		if waiting := Diff(taken, next); waiting != nil {
			t.Errorf("waits for a restart: %+v", waiting)
		}
		now = taken
	}
	if now.FileSecrets()[file] == "" || !slices.Contains(now.SecretFiles, file) {
		t.Errorf("%s is not known as a secret", file)
	}
}
