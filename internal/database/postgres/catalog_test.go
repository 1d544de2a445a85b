package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestCatalog looks up the names that the driver relies on in the server's own catalog. A name that
// a new version has changed often causes no error: a comparison with it is just never true.
// testdata/catalog.txt has the names that only some versions know, and the defaults of replication.
func TestCatalog(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	server := catalog{t, s.application(t, "postgres", "postgres")}
	server.list("CREATE ROLE " + role + "; SELECT 1")
	version, err := strconv.Atoi(server.list("SELECT current_setting('server_version_num')::int / 10000")[0])
	if err != nil {
		t.Fatal(err)
	}
	record := readCatalogRecord(t, version)
	texts := driverSQL(t)

	server.expectDefaults(record)
	server.expectStatements(texts)

	used := namesIn(texts)
	known := map[string][]string{
		"setting": server.list("SELECT name FROM pg_settings"),
		"object":  server.list("SELECT relname FROM pg_class UNION SELECT proname FROM pg_proc UNION SELECT rolname FROM pg_roles"),
		"column":  server.list("SELECT attname FROM pg_attribute"),
		"wait":    server.waitEvents(s.install.programs, used["wait"]),
		"process": server.processTypes(s), // comes last, because it restarts the server
	}
	for kind, names := range used {
		t.Logf("%s: %s", kind, strings.Join(names, ", "))
		if len(names) == 0 {
			t.Errorf("found no %s in the source of the driver", kind)
		}
		for _, name := range names {
			isExpected, isRecorded := record.names[kind+" "+name]
			delete(record.names, kind+" "+name)
			switch has := slices.Contains(known[kind], name); {
			case !has && (isExpected || !isRecorded):
				t.Errorf("the driver relies on the %s %s, which PostgreSQL %d lacks", kind, name, version)
			case has && isRecorded && !isExpected:
				t.Errorf("PostgreSQL %d has the %s %s: correct %s", version, kind, name, catalogFile)
			}
		}
	}
	for name := range record.names {
		t.Errorf("the driver no longer uses the %s: remove it from %s", name, catalogFile)
	}
}

// The parts of namePatterns: a comparison, and the group with one quoted name or a list of them.
const (
	comparedWith = ` (?:=|<>|IS DISTINCT FROM|IN|NOT IN|LIKE) `
	quotedNames  = `('[\w %]+'|[(\[]'[\w %',]+')`
)

// namePatterns find names in SQL, by kind.
var namePatterns = map[string][]string{
	"setting": {
		`\b(?:SET|RESET) ([a-z_]+)`,
		`current_setting\(('[a-z_]+')`,
		`(?:settings WHERE name|lower\(name\))` + comparedWith + quotedNames,
		`unnest\(ARRAY` + quotedNames + `\]\) name`,
	},
	"object":  {`[ (,](pg_[a-z_]+)[ (),]`}, // views, functions and roles
	"column":  {`->> ('\w+')`},             // to_jsonb reads a column that a version may lack
	"wait":    {`\b(?:wait_event|wait_event_type|locktype)` + comparedWith + quotedNames},
	"process": {`\bbackend_type` + comparedWith + quotedNames},
}

// namesIn returns the names in the driver's SQL and in its tables of settings, by kind.
func namesIn(texts []string) map[string][]string {
	settings := slices.Concat(overridable, ownSettings, slices.Collect(maps.Keys(loginSettings)))
	settings = slices.DeleteFunc(settings, func(name string) bool { return name == "role" }) // pg_settings hides it
	for _, r := range requirements {
		settings = append(settings, r.name)
	}
	all := map[string][]string{"setting": settings}
	word := regexp.MustCompile(`\w[\w %]*\b%?`)
	sql := strings.Join(texts, " \n")
	for kind, patterns := range namePatterns {
		names := all[kind]
		for _, pattern := range patterns {
			for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(sql, -1) {
				names = append(names, word.FindAllString(match[1], -1)...)
			}
		}
		slices.Sort(names)
		all[kind] = slices.Compact(names)
	}
	return all
}

// catalog asks a server about itself.
type catalog struct {
	t *testing.T
	*session
}

// list returns the first column of the last statement.
func (c catalog) list(sql string) (all []string) {
	c.t.Helper()
	results, err := c.conn.Exec(c.t.Context(), sql).ReadAll()
	if err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
	for _, row := range results[len(results)-1].Rows {
		all = append(all, string(row[0]))
	}
	return all
}

// waitEvents returns the wait events and their types. Before version 17 no view has them, so it
// returns the candidates that are texts in the server's program.
func (c catalog) waitEvents(programs string, candidates []string) []string {
	if c.is(c.t.Context(), "to_regclass('pg_wait_events') IS NOT NULL") {
		return c.list("SELECT name FROM pg_wait_events UNION SELECT type FROM pg_wait_events")
	}
	program, err := os.ReadFile(filepath.Join(programs, "postgres"))
	if err != nil {
		c.t.Fatal(err)
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(name string) bool { return !bytes.Contains(program, []byte(name+"\x00")) })
}

// processTypes makes the server a replica, and returns the types of its processes.
func (c catalog) processTypes(s testServer) []string {
	if _, err := s.HaltReplication(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	replica := catalog{c.t, s.application(c.t, "postgres", "postgres")}
	return replica.list("SELECT backend_type FROM pg_stat_activity")
}

// expectStatements lets the server plan each query, which resolves its views, columns and functions.
// A query with holes may be no valid SQL, so only an unknown name counts against it.
func (c catalog) expectStatements(texts []string) {
	unknownName := []string{"42703", "42883", "42P01", "42704"} // column, function, table, other object
	planned := 0
	for _, text := range texts {
		for statement := range strings.SplitSeq(text, ";") {
			statement = strings.TrimSpace(statement)
			if !strings.HasPrefix(statement, "SELECT ") && !strings.HasPrefix(statement, "WITH ") {
				continue
			}
			err := c.plan(statement)
			refused, isRefused := errors.AsType[statementError](err)
			switch {
			case err == nil:
				planned++
			case isRefused && strings.Contains(statement, hole) && !slices.Contains(unknownName, refused.code):
				c.t.Logf("not planned: %v: %s", err, statement)
			default:
				c.t.Errorf("%v: %s", err, statement)
			}
		}
	}
	if planned == 0 {
		c.t.Error("found no query in the source of the driver")
	}
	c.t.Logf("planned %d queries", planned)
}

// clauseHole matches a hole that can stand for a clause: it is no first argument.
var clauseHole = regexp.MustCompile(`([^(])` + regexp.QuoteMeta(hole))

// plan plans a query with its holes as values, or else without those that can stand for clauses.
func (c catalog) plan(query string) error {
	_, err := c.row(c.t.Context(), "EXPLAIN "+query)
	if refused, ok := errors.AsType[statementError](err); ok && refused.code == "42601" { // syntax_error
		_, err = c.row(c.t.Context(), "EXPLAIN "+clauseHole.ReplaceAllString(query, "$1"))
	}
	return err
}

// expectDefaults compares the defaults of physical replication and of the requirements with the
// record. A new setting fails, too: somebody has to read what it does to a replica.
func (c catalog) expectDefaults(record catalogRecord) {
	var required []string
	for _, r := range requirements {
		required = append(required, quote(r.name))
		value := c.list("SELECT boot_val FROM pg_settings WHERE name = " + quote(r.name))
		if r.isDefault && !slices.Equal(value, []string{r.value}) {
			c.t.Errorf("the driver takes %s for the default of %s, which is %q", r.value, r.name, value)
		}
	}
	defaults := c.list(`SELECT concat(name, ' = ', quote_literal(coalesce(boot_val, '')), ' ' || unit) FROM pg_settings
		WHERE category LIKE 'Replication%' AND category NOT LIKE '%Subscribers' OR name IN (` + strings.Join(required, ", ") + `) ORDER BY name`)
	for _, line := range defaults {
		if !slices.Contains(record.defaults, line) && !slices.Contains(record.optional, line) {
			c.t.Errorf("%s lacks the default %s", catalogFile, line)
		}
	}
	for _, line := range record.defaults {
		if !slices.Contains(defaults, line) {
			c.t.Errorf("the server lacks the recorded default %s", line)
		}
	}
}

const catalogFile = "testdata/catalog.txt"

// catalogRecord is what catalogFile says about one version.
type catalogRecord struct {
	names    map[string]bool // whether the version has a name, by "KIND NAME"
	defaults []string
	optional []string // defaults that only some minor releases have
}

func readCatalogRecord(t *testing.T, version int) catalogRecord {
	text, err := os.ReadFile(catalogFile)
	if err != nil {
		t.Fatal(err)
	}
	record := catalogRecord{names: map[string]bool{}}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		first, last, _ := strings.Cut(words[0], "-")
		applies := first <= fmt.Sprint(version) && (last == "" || fmt.Sprint(version) <= last) // all have two digits
		kind := words[1]
		rest := strings.Join(words[2:], " ")
		switch {
		case kind != "default" && kind != "optional":
			record.names[kind+" "+rest] = applies
		case applies && kind == "default":
			record.defaults = append(record.defaults, rest)
		case applies:
			record.optional = append(record.optional, rest)
		}
	}
	return record
}
