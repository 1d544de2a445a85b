package postgres

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/testkit/logtest"
)

// TestComparedSettings: other hosts get all settings of the operator, and no value that can be a secret.
func TestComparedSettings(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.shell(t, `printf "archive_command = 'true SECRET'\napp.pin = 4711\nJIT = off\nstatement_timeout = 1h\n" >>postgresql.conf`)
	s.must(t, "ALTER SYSTEM SET random_page_cost = 1.5")
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.shell(t, "echo 'SECRET = on' >>postgresql.conf")
	var got []string
	values := s.examined(t).Settings.Values
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value, _, _ := strings.Cut(values[name], ":")
		got = append(got, name+"="+value)
	}
	p, _ := s.process.postmaster()
	want := "app.pin=hash archive_command=hash autovacuum=off fsync=off jit=off max_wal_size=64MB min_wal_size=32MB port=" + p.port +
		" random_page_cost=1.5 statement_timeout=1h wal_level=logical wal_log_hints=on"
	if strings.Join(got, " ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, " "), want)
	}
}

// TestNeeds: the catalog names a locale and libraries that only the host of the primary has.
func TestNeeds(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.must(t, "CREATE DATABASE app", "UPDATE pg_database SET encoding = pg_char_to_encoding('UTF8') WHERE datname = 'app'", "CREATE DATABASE abroad", "UPDATE pg_database SET datcollate = 'xx_XX.UTF-8' WHERE datname = 'abroad'")
	app := s.application(t, s.data.Owner.Name, "app")
	if _, err := app.row(t.Context(), `UPDATE pg_proc SET probin = '$libdir/gone' WHERE probin = '$libdir/dict_snowball'`); err != nil {
		t.Fatal(err)
	}
	s.must(t, "CREATE ROLE audited", "ALTER ROLE audited SET session_preload_libraries = auto_explain, '$libdir/hook'")
	_, err := app.row(t.Context(), `CREATE COLLATION german (provider = icu, locale = 'de'); CREATE TABLE words (w text COLLATE german)`)
	if err != nil && !strings.Contains(err.Error(), "ICU is not supported") {
		t.Fatal(err)
	}
	sorts := func(x dbreport.Examination) bool { return err != nil || x.Collations["de"] != "" }
	var x dbreport.Examination
	lacks := func(need string) bool {
		return x.Lacks(dbreport.Examination{Has: map[string]bool{need: true}}, nil).Any()
	}
	for range 20 { // on a busy machine, one examination does not reach all databases
		if x = s.examined(t); sorts(x) && lacks("the library gone") && lacks("the locale xx_XX.UTF-8") {
			break
		}
	}
	others := dbreport.Examination{Has: map[string]bool{}}
	for need := range x.Has {
		others.Has[need] = true
	}
	if got := x.Lacks(others, nil).Reasons(); got != "it lacks the library gone, the library hook, the locale xx_XX.UTF-8" || !x.Has["the library plpgsql"] || !x.Has["the locale C"] || !sorts(x) {
		t.Errorf("it lacks %q of %v, with the collations %v", got, x.Has, x.Collations)
	}
}

// TestInstalledNeed: with more databases than one examination visits, the newest visit counts.
func TestInstalledNeed(t *testing.T) {
	t.Parallel()
	const need = "the library plpgsql"
	s := newSingle(t)
	s.examiner.survey.visits = map[string]visit{}
	for i := range maxVisits {
		name := fmt.Sprint("app", i)
		s.must(t, "CREATE DATABASE "+name)
		s.examiner.survey.visits[name] = visit{at: time.Unix(1, 0), has: map[string]bool{need: false}}
	}
	for !s.examiner.survey.visits["postgres"].has[need] && !t.Failed() { // on a busy machine, a visit can take too long
		if x := s.examined(t); s.examiner.survey.visits["postgres"].has[need] && !x.Has[need] {
			t.Errorf("the host lacks what it has just found: %v", x.Has)
		}
	}
}

// TestFilesElsewhere: included files name the data directory and pg_hba.conf, as under Patroni.
func TestFilesElsewhere(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	var log logtest.Log
	s.Log, s.OtherHosts = log.Logger(), func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("127.0.0.3")} }
	s.shell(t, `mv postgresql.conf base.conf; install -d -o postgres ../access; mv pg_hba.conf ../access/rules
		printf "include 'base.conf'\nhba_file = '%s/access/rules'\n" "$(dirname "$PWD")" >postgresql.conf`)
	if data := dataDirOf(installation{config: s.install.config, programs: s.install.programs}); data != s.DataDir {
		t.Errorf("the data are in %q", data)
	}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if admitted := s.must(t, "SELECT address FROM pg_hba_file_rules WHERE type = 'host'"); admitted != "127.0.0.3" {
		t.Errorf("the server admits %q", admitted)
	}
	log.Want(t, 1, "wrote the lines of the daemon", "access/rules")

	t.Log("root changes no file that only the configuration names")
	roots := t.TempDir() + "/rules"
	s.shell(t, fmt.Sprintf(`echo 'local all all peer' >%s; echo "hba_file = '%[1]s'" >>postgresql.conf`, roots))
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.access.claim(t.Context()); err == nil || !strings.Contains(err.Error(), "postgres cannot replace "+roots) || s.shell(t, "cat "+roots) != "local all all peer\n" {
		t.Errorf("%v:\n%s", err, s.shell(t, "cat "+roots))
	}
}

// TestRenewedCertificate: somebody has installed a new certificate without its key.
func TestRenewedCertificate(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	renew := func(key string) {
		s.shell(t, "cd ../data; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db -out server.crt -keyout "+key+"; chown postgres server.*")
	}
	renew("server.key")
	s.must(t, "ALTER SYSTEM SET ssl = on", "SELECT pg_reload_conf()")
	if err := s.process.awaitReload(t.Context()); err != nil || s.ExpectStart(t.Context()) != nil {
		t.Fatal(err, s.ExpectStart(t.Context()))
	}
	renew("other.key")
	if err := s.ExpectStart(t.Context()); err == nil || !strings.Contains(err.Error(), "server.crt does not match the key") {
		t.Errorf("a move would stop the server: %v", err)
	}
}
