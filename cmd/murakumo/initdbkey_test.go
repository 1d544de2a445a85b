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
func initDatabase(path string, flags initCommand, cluster keyUse, input string) (key config.DatabaseKey, join string, err error) {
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
	own, err := c.databaseKey(&h, func() keyUse { return cluster }, std)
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
	key, join, err := initDatabase(first, initCommand{}, newDatabase, "")
	if err != nil || len(key.Secret) != 32 || !strings.Contains(join, " --database-key") || strings.Contains(join, key.Secret) {
		t.Fatalf("the first host: %+v, %s, %v", key, join, err)
	}
	if info, err := os.Stat(key.File); err != nil || info.Mode() != 0o600 {
		t.Errorf("%s: %v, %v", key.File, info, err)
	}
	if again, _, err := initDatabase(first, initCommand{}, newDatabase, ""); err != nil || again != key {
		t.Errorf("--force: %+v, %v", again, err)
	}
	if err := os.WriteFile(first, []byte("a mistake: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	if again, _, err := initDatabase(first, initCommand{}, newDatabase, ""); err != nil || again != key {
		t.Errorf("--force for a configuration with a mistake: %+v, %v", again, err)
	}

	const ofCluster = "the secret of the cluster\n"
	// The flag is for a database that no daemon has published yet.
	for cluster, joins := range map[keyUse]initCommand{newDatabase: {DatabaseKey: true, Join: "10.0.0.2"}, withKey: {Join: "10.0.0.2"}} {
		if next, _, err := initDatabase(newHost(), joins, cluster, ofCluster+key.Secret+"\n"); err != nil || next.Secret != key.Secret {
			t.Errorf("the next host: %+v, %v", next, err)
		}
		for input, want := range map[string]string{ofCluster: "the key of the database is missing", ofCluster + ofCluster: "--database-key: is the auth-key"} {
			if _, _, err := initDatabase(newHost(), joins, cluster, input); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v", input, err)
			}
		}
	}
	if other, _, err := initDatabase(newHost(), initCommand{Join: "10.0.0.2"}, newDatabase, ofCluster); err != nil || len(other.Secret) != 32 || other.Secret == key.Secret {
		t.Errorf("the first data host in a cluster: %+v, %v", other, err)
	}
}

// A host with a key would be no data host of a database that runs without one.
func TestInitKeepsSharedDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "m.yml")
	file := setup.ServiceFile(path, "db")
	run := func(when string, flags initCommand, cluster keyUse) string {
		t.Helper()
		if key, join, err := initDatabase(path, flags, cluster, "the secret of the cluster\n"); err != nil || key.Secret != "" || strings.Contains(join, "--database-key") {
			t.Fatalf("%s: %+v, %s, %v", when, key, join, err)
		}
		text, _ := os.ReadFile(file)
		return string(text)
	}
	text := run("a further data host", initCommand{Join: "10.0.0.2"}, withoutKey)
	run("--force while no daemon responds", initCommand{}, newDatabase)
	if err := os.WriteFile(path, []byte("a mistake: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	run("--force for a configuration with a mistake", initCommand{}, newDatabase)
	text += "      key: auth-key\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := run("shared on purpose", initCommand{}, newDatabase); got != text {
		t.Errorf("the file has become:\n%s", got)
	}
}
