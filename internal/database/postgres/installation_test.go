package postgres

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"murakumo/internal/database/datadir"
)

// hostOf returns the files of a host, from lines like "FILE: TEXT". Without a text, it is a program.
func hostOf(files string) fs.FS {
	host := fstest.MapFS{}
	for line := range strings.Lines(files) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		host[strings.TrimPrefix(name, "/")] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(text, "; ", "\n"))}
	}
	return host
}

const (
	debian = `/etc/postgresql/15/main/postgresql.conf: port = 5432; data_directory = '/var/lib/postgresql/15/main'		# use data in another directory
/etc/postgresql/17/big/postgresql.conf: data_directory='/srv/big/'
/usr/lib/systemd/system/postgresql.service: [Service]; Type=oneshot; ExecStart=/bin/true
/usr/lib/systemd/system/postgresql@.service: [Service]; Type=forking; ExecStart=-/usr/bin/pg_ctlcluster --skip-systemctl-redirect %i start
/usr/lib/postgresql/15/bin/postgres
/usr/lib/postgresql/17/bin/postgres
/var/lib/postgresql/15/main/PG_VERSION: 15
`
	// The packages of the PostgreSQL project.
	redhat = `/usr/lib/systemd/system/postgresql-16.service: [Service]; Type=notify; User=postgres; Environment=PGDATA=/var/lib/pgsql/16/data/; ExecStartPre=/usr/pgsql-16/bin/postgresql-16-check-db-dir ${PGDATA}; ExecStart=/usr/pgsql-16/bin/postgres -D ${PGDATA}
/usr/lib/systemd/system/postgresql-17.service: [Service]; Type=notify; User=postgres; Environment=PGDATA=/var/lib/pgsql/17/data/; ExecStart=/usr/pgsql-17/bin/postgres -D ${PGDATA}
/etc/systemd/system/postgresql-17.service.d/override.conf: [Service]; Environment="PGDATA=/srv/pg17"
/usr/pgsql-16/bin/postgres
/usr/pgsql-17/bin/postgres
/var/lib/pgsql/16/data/PG_VERSION: 16
`
	// Units of murakumo init and of administrators.
	ownUnits = `/etc/systemd/system/postgresql-db.service: [Service]; ExecStart=/usr/lib/postgresql/15/bin/postgres -D /data/patroni
/etc/systemd/system/pg.service: [Service]; ExecStart=/usr/lib/postgresql/15/bin/postgres -D /var/lib/postgresql/15/main -c config_file=/srv/conf/postgresql.conf
/etc/systemd/system/wrapper.service: [Service]; Environment=PGDATA=/var/lib/postgresql/15/main; ExecStart=/usr/bin/pg_ctlcluster 15 main start
`
	// The packages of the distribution.
	fedora = `/usr/lib/systemd/system/postgresql.service: [Service]; Type=notify; Environment=PG_OOM_ADJUST_VALUE=0; Environment=PGDATA=/var/lib/pgsql/data; ExecStart=/usr/bin/postgres -D ${PGDATA}
/usr/bin/postgres
`
)

// TestLocate: the data directory is enough to find programs, configuration and unit.
func TestLocate(t *testing.T) {
	for _, c := range []struct{ name, files, data, unit, want string }{
		{"Debian", debian, "/var/lib/postgresql/15/main", "", "/usr/lib/postgresql/15/bin /etc/postgresql/15/main postgresql@15-main main"},
		{"Debian, without data", debian, "/srv/big", "", "/usr/lib/postgresql/17/bin /etc/postgresql/17/big postgresql@17-big big"},
		{"Red Hat", redhat, "/var/lib/pgsql/16/data", "", "/usr/pgsql-16/bin /var/lib/pgsql/16/data postgresql-16 "},
		{"Red Hat, with another folder", redhat, "/srv/pg17", "", "/usr/pgsql-17/bin /srv/pg17 postgresql-17 "},
		{"Fedora", fedora, "/var/lib/pgsql/data", "", "/usr/bin /var/lib/pgsql/data postgresql "},
		{"a unit of the administrator", redhat + "/srv/own/PG_VERSION: 16", "/srv/own", "pg", "/usr/pgsql-16/bin /srv/own pg "},
		{"a unit of init", ownUnits + debian, "/data/patroni", "", "/usr/lib/postgresql/15/bin /data/patroni postgresql-db "},
		{"a named unit with the package's data", ownUnits + debian, "/var/lib/postgresql/15/main", "pg.service", "/usr/lib/postgresql/15/bin /srv/conf pg "},
		{"a named unit that leaves it to Debian", ownUnits + debian, "/var/lib/postgresql/15/main", "wrapper", "/usr/lib/postgresql/15/bin /etc/postgresql/15/main wrapper main"},
		{"Fedora, with a second server", fedora, "/srv/second", "postgresql@second", "/usr/bin /srv/second postgresql@second "},
		{"a folder that no unit has", redhat, "/var/lib/pgsql/data", "", "/usr/pgsql-17/bin /var/lib/pgsql/data  "},
		{"another version", debian + "/srv/old/PG_VERSION: 13", "/srv/old", "", "the data in /srv/old are those of PostgreSQL 13, which is not installed on this host: install the server package of that version"},
		{"nothing is installed", "", "/var/lib/pgsql/data", "", "PostgreSQL is not installed on this host: install its server package, with the version of the primary"},
	} {
		h, err := locate(hostOf(c.files), func(h installation) string { return h.data }, c.data, c.unit)
		got := fmt.Sprintf("%s %s %s %s", h.programs, h.config, h.unit, h.cluster)
		if err != nil {
			got = err.Error()
		}
		if h.hasUmbrellaUnit() != strings.HasPrefix(c.name, "Debian") {
			t.Errorf("%s: the daemon starts postgresql.service, too: %t", c.name, h.hasUmbrellaUnit())
		}
		if got != c.want {
			t.Errorf("%s:\n%s, want\n%s", c.name, got, c.want)
		}
	}
}

// TestInstalled: these directories are offered by murakumo init --postgres.
func TestInstalled(t *testing.T) {
	for files, want := range map[string]string{
		debian: "/var/lib/postgresql/15/main /srv/big", redhat: "/var/lib/pgsql/16/data /srv/pg17", fedora: "/var/lib/pgsql/data", "": "",
	} {
		var got []string
		for _, h := range installed(hostOf(files), "") {
			got = append(got, h.data)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%v, want %s", got, want)
		}
	}
}

// TestForeignDirectory: a copy would move the files of a directory that is named by mistake.
func TestForeignDirectory(t *testing.T) {
	s := New(Options{DataDir: filepath.Join(t.TempDir(), "data"), StateDir: t.TempDir()})
	s.install.programs = "/usr/bin"
	look := func(wrong bool) {
		t.Helper()
		if st, err := s.Poll(t.Context()); !st.Empty || (err != nil) != wrong {
			t.Errorf("%+v, %v", st, err)
		}
	}
	look(false)
	if err := os.Mkdir(s.DataDir, 0o700); err != nil {
		t.Fatal(err)
	}
	look(false)
	if err := os.Mkdir(filepath.Join(s.DataDir, "lost+found"), 0o700); err != nil { // a new disk
		t.Fatal(err)
	}
	look(false)
	s.write(t, "accounts.xls", "")
	look(true)
	s.write(t, "PG_VERSION", "17") // a copy that was made by hand, and is not complete
	look(false)
}

// TestSameStart: another tool has started the server, with files and a socket in the data directory. After a crash, the
// server would have the files of the package, and refuse its clients.
func TestSameStart(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	packaged := s.install.config
	restart := func(args ...string) {
		t.Helper()
		args = append([]string{"start", "-w", "-l", "/dev/null"}, args...)
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := s.install.run(t.Context(), "pg_ctl", args...); err != nil {
			t.Fatal(err)
		}
	}
	refuses := func(texts ...string) {
		t.Helper()
		err := s.Ready(t.Context())
		for _, text := range texts {
			if !strings.Contains(fmt.Sprint(err), text) {
				t.Errorf("got %v, want %q", err, text)
			}
		}
	}
	write := func(name, text string) {
		t.Helper()
		if err := s.data.Write(filepath.Join(s.DataDir, name), text); err != nil {
			t.Fatal(err)
		}
	}
	write("pg_hba.conf", "local all all peer\n")
	restart("-D", packaged, "-o", "--hba_file="+s.DataDir+"/pg_hba.conf --listen_addresses=localhost")
	refuses("runs with hba_file = "+s.DataDir, "set listen_addresses = '*' (in the tool")

	p, _ := s.process.postmaster()
	write(configName, "listen_addresses = '*'\nunix_socket_directories = '.'\nshared_buffers = 16MB\nport = "+p.port+"\n")
	restart("-D", s.DataDir)
	refuses("runs with config_file = "+s.DataDir, "would start it with "+packaged)

	s.install.config = s.DataDir
	if err := s.Ready(t.Context()); err != nil {
		t.Errorf("with the same files: %v", err)
	}
	isOther := func(found datadir.RunningServer) bool { return found.Data != s.DataDir }
	if found := slices.DeleteFunc(Running(), isOther); len(found) != 1 || found[0].User != "postgres" {
		t.Errorf("init finds %+v", found)
	}
}
