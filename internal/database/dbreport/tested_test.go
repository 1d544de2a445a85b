package dbreport

import (
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/needs"
)

// untestedSeries returns the series that a host reports as untested, or "".
func untestedSeries(t *testing.T, server, version string) string {
	t.Helper()
	found := Examination{Alias: "db", Server: server, Version: version}.ProblemsBeside(Summary{})
	if len(found) == 0 {
		return ""
	}
	if len(found) > 1 || found[0].Code != untested.Code || found[0].Severity != problem.Info {
		t.Fatalf("%s %s: %+v", server, version, found)
	}
	return found[0].Arguments["series"]
}

func TestUntestedVersion(t *testing.T) {
	postgres, maria := newestTested[PostgreSQL], newestTested[MariaDB]
	nextPostgres := series{postgres[0] + 1}.String()
	nextMinor := series{maria[0], maria[1] + 10}.String()
	nextMajor := series{maria[0] + 1, 0}.String()
	for _, x := range []struct{ server, version, want string }{
		{PostgreSQL, postgres.String() + ".99", ""},
		{PostgreSQL, postgres.String() + "rc1", ""},
		{PostgreSQL, "9.6.24", ""},
		{PostgreSQL, nextPostgres + ".1", nextPostgres},
		{PostgreSQL, nextPostgres + "beta1 $(reboot)", nextPostgres},
		{MariaDB, maria.String() + ".99", ""},
		{MariaDB, "10.11.14", ""},
		{MariaDB, nextMinor + ".1", nextMinor},
		{MariaDB, nextMajor + ".1", nextMajor},
		{MariaDB, "unknown", ""},
		{"", "99.1", ""},
	} {
		if got := untestedSeries(t, x.server, x.version); got != x.want {
			t.Errorf("%s %s: the untested series is %q, want %q", x.server, x.version, got, x.want)
		}
	}
}

func TestManualHasTheTestedVersions(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/servers.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Tested versions\n")
	section, _, _ = strings.Cut(section, "\n## ")
	stated := map[string]string{}
	for _, row := range regexp.MustCompile(`(?m)^\| (\w+) \| (\d[^|]*) \|`).FindAllStringSubmatch(section, -1) {
		stated[row[1]] = row[2]
	}
	if !maps.EqualFunc(stated, newestTested, func(text string, s series) bool { return text == s.String() }) {
		t.Errorf("docs/reference/servers.md has %v, and newestTested %v", stated, newestTested)
	}
}

// If this fails, the suite has got a new series. Run the tests of its driver there, and then raise newestTested.
func TestSandboxHasTestedVersions(t *testing.T) {
	for server, program := range map[string]string{
		PostgreSQL: "/usr/lib/postgresql/" + needs.PostgresVersion(t) + "/bin/postgres",
		MariaDB:    needs.Program(t, "mariadbd", "mariadb-server"),
		Redis:      needs.Program(t, "redis-server", "redis-server"),
	} {
		out, err := needs.Command(program, "--version").Output()
		version := regexp.MustCompile(`[ =](\d\S+)`).FindSubmatch(out)
		if err != nil || version == nil {
			t.Fatalf("%s prints no version: %q, %v", program, out, err)
		}
		if newer := untestedSeries(t, server, string(version[1])); newer != "" {
			t.Errorf("%s has %s %s, and newestTested only %v", needs.DebianSuite(), server, newer, newestTested[server])
		}
	}
}
