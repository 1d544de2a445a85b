package main

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/config/setup"
)

// initDatabase writes the files of a data host as init does, and returns the key in them and the command for the next host.
func initDatabase(path string, flags initCommand, input string) (key config.DatabaseKey, join string, err error) {
	h := setup.Host{
		Config: path, Force: true, Join: flags.Join, Address: netip.MustParseAddr("10.0.0.1"),
		Service: setup.Service{Name: "db", Database: "postgres", Data: "/data"},
	}
	h.Voters, _ = parseVoters("10.0.0.1,10.0.0.2,10.0.0.3")
	std := stdio{in: strings.NewReader(input), out: new(bytes.Buffer)}
	ofCluster, source, err := clusterKey(h, std)
	if err != nil {
		return key, "", err
	}
	var c commandLine
	c.Init = flags
	own, err := c.databaseKey(&h, std)
	if err != nil {
		return key, "", err
	}
	plan := setup.Decide(h)
	cfg, err := check(h, plan, ofCluster, config.Options{Secrets: own.secrets()})
	if err == nil {
		err = own.save(std)
	}
	if err == nil {
		err = save(path, ofCluster, source, plan, cfg, std)
	}
	if err == nil {
		cfg, err = config.Load(path, config.Options{})
	}
	if err == nil && cfg.Duty("db").Database.Keys != nil {
		key = cfg.Duty("db").Database.Keys[0]
	}
	return key, plan.Join, err
}

func TestInitDatabaseKey(t *testing.T) {
	newHost := func() string { return filepath.Join(t.TempDir(), "m.yml") }
	first := newHost()
	if key, _, err := initDatabase(first, initCommand{}, ""); err != nil || key.Secret != "" {
		t.Fatalf("without the flag: %+v, %v", key, err)
	}
	key, join, err := initDatabase(first, initCommand{DatabaseKey: true}, "")
	if err != nil || len(key.Secret) != 32 || !strings.Contains(join, " --database-key") || strings.Contains(join, key.Secret) {
		t.Fatalf("the first host: %+v, %s, %v", key, join, err)
	}
	if info, err := os.Stat(key.File); err != nil || info.Mode() != 0o600 {
		t.Errorf("%s: %v, %v", key.File, info, err)
	}
	if again, _, err := initDatabase(first, initCommand{}, ""); err != nil || again != key {
		t.Errorf("--force without the flag: %+v, %v", again, err)
	}
	if err := os.WriteFile(first, []byte("a mistake: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	if again, _, err := initDatabase(first, initCommand{}, ""); err != nil || again != key {
		t.Errorf("--force for a configuration with a mistake: %+v, %v", again, err)
	}

	const ofCluster = "the secret of the cluster\n"
	joins := initCommand{DatabaseKey: true, Join: "10.0.0.2"}
	if next, _, err := initDatabase(newHost(), joins, ofCluster+key.Secret+"\n"); err != nil || next.Secret != key.Secret {
		t.Errorf("the next host: %+v, %v", next, err)
	}
	for input, want := range map[string]string{ofCluster: "the key of the database is missing", ofCluster + ofCluster: "--database-key: is the auth-key"} {
		if _, _, err := initDatabase(newHost(), joins, input); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", input, err)
		}
	}
}
