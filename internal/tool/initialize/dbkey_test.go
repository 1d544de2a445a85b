package initialize

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/config/setup"
	"murakumo/internal/core/catalog"
)

// initDatabase writes the files of a data host as init does, and returns the key in them and the command for the next host.
func initDatabase(path string, flags Flags, cluster keyUse, input string) (key config.DatabaseKey, join string, err error) {
	return initSurveyed(path, flags, keySurvey{use: cluster}, input)
}

func initSurveyed(path string, flags Flags, cluster keySurvey, input string) (key config.DatabaseKey, join string, err error) {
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
	var c command
	c.Flags = flags
	own, err := c.databaseKey(&h, func() keySurvey { return cluster }, std)
	if err != nil {
		return key, "", err
	}
	plan := setup.Decide(h)
	cfg, err := check(h, plan, ofCluster, config.Options{Secrets: own.secrets()})
	if err == nil {
		err = own.verify(cfg)
	}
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
	key, join, err := initDatabase(first, Flags{}, newDatabase, "")
	if err != nil || len(key.Secret) != 32 || !strings.Contains(join, " --database-key") || strings.Contains(join, key.Secret) {
		t.Fatalf("the first host: %+v, %s, %v", key, join, err)
	}
	if info, err := os.Stat(key.File); err != nil || info.Mode() != 0o600 {
		t.Errorf("%s: %v, %v", key.File, info, err)
	}
	if again, _, err := initDatabase(first, Flags{}, newDatabase, ""); err != nil || again != key {
		t.Errorf("--force: %+v, %v", again, err)
	}
	if err := os.WriteFile(first, []byte("a mistake: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	if again, _, err := initDatabase(first, Flags{}, newDatabase, ""); err != nil || again != key {
		t.Errorf("--force for a configuration with a mistake: %+v, %v", again, err)
	}

	const ofCluster = "the secret of the cluster\n"
	// The flag is for a database that no daemon has published yet.
	for cluster, joins := range map[keyUse]Flags{newDatabase: {DatabaseKey: true, Join: "10.0.0.2"}, withKey: {Join: "10.0.0.2"}} {
		if next, _, err := initDatabase(newHost(), joins, cluster, ofCluster+key.Secret+"\n"); err != nil || next.Secret != key.Secret {
			t.Errorf("the next host: %+v, %v", next, err)
		}
		for input, want := range map[string]string{ofCluster: "the key of the database is missing", ofCluster + ofCluster: "--database-key: is the auth-key"} {
			if _, _, err := initDatabase(newHost(), joins, cluster, input); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v", input, err)
			}
		}
	}
	if other, _, err := initDatabase(newHost(), Flags{Join: "10.0.0.2"}, newDatabase, ofCluster); err != nil || len(other.Secret) != 32 || other.Secret == key.Secret {
		t.Errorf("the first data host in a cluster: %+v, %v", other, err)
	}
}

// A host with a key would be no data host of a database that runs without one.
func TestInitKeepsSharedDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "m.yml")
	file := setup.ServiceFile(path, "db")
	run := func(when string, flags Flags, cluster keyUse) string {
		t.Helper()
		if key, join, err := initDatabase(path, flags, cluster, "the secret of the cluster\n"); err != nil || key.Secret != "" || strings.Contains(join, "--database-key") {
			t.Fatalf("%s: %+v, %s, %v", when, key, join, err)
		}
		text, _ := os.ReadFile(file)
		return string(text)
	}
	text := run("a further data host", Flags{Join: "10.0.0.2"}, withoutKey)
	run("--force while no daemon responds", Flags{}, newDatabase)
	if err := os.WriteFile(path, []byte("a mistake: ["), 0o600); err != nil {
		t.Fatal(err)
	}
	run("--force for a configuration with a mistake", Flags{}, newDatabase)
	text += "      key: auth-key\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := run("shared on purpose", Flags{}, newDatabase); got != text {
		t.Errorf("the file has become:\n%s", got)
	}
}

func TestInitMakesNoSecondKey(t *testing.T) {
	first := filepath.Join(t.TempDir(), "m.yml")
	key, _, err := initDatabase(first, Flags{}, newDatabase, "")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(first, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	const ofCluster = "the secret of the cluster\n"
	joins, owner := Flags{Join: "10.0.0.2"}, netip.MustParseAddr("10.0.0.2")
	refusal := func(cluster keySurvey, input string) string {
		t.Helper()
		dir := t.TempDir()
		_, _, err := initSurveyed(filepath.Join(dir, "m.yml"), joins, cluster, ofCluster+input)
		if files, _ := os.ReadDir(dir); err == nil || len(files) > 0 || !strings.HasPrefix(err.Error(), "nothing was changed") {
			t.Fatalf("%q: %v, files: %v", input, err, files)
		}
		return err.Error()
	}

	record := catalog.Record{Name: "db"}.WithClaim(catalog.NewClaim(cfg.Duty("db").Keyring(), owner))
	inUse := keySurvey{use: withKey, holders: []catalog.Entry{{Record: record, Owner: owner}}}
	if _, _, err := initSurveyed(filepath.Join(t.TempDir(), "m.yml"), joins, inUse, ofCluster+key.Secret+"\n"); err != nil {
		t.Errorf("the right key: %v", err)
	}
	if got := refusal(inUse, newSecret()); !strings.Contains(got, "another key on 10.0.0.2") {
		t.Errorf("a wrong key: %s", got)
	}
	if got := refusal(inUse, ""); strings.Contains(got, "create the file") {
		t.Errorf("no key: %s", got)
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		if c, err := silent.Accept(); err == nil {
			c.Close()
		}
	}()
	defer silent.Close()
	if got := refusal(surveyKey(t.Context(), *cfg, silent.Addr().String(), "db"), ""); !strings.Contains(got, "has not said whether db has a key") {
		t.Errorf("no response: %s", got)
	}
}
