package postgres

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"murakumo/internal/database/service"
)

// templates has a data directory for each directory of programs. A copy of it takes a tenth of the time of initdb.
var templates struct {
	sync.Mutex
	folders map[string]string
}

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests mostly wait for servers. The command line comes later, and wins
	templates.folders = map[string]string{}
	m.Run()
	for _, dir := range templates.folders {
		os.RemoveAll(dir)
	}
}

// template returns new data for the programs of a server. They are small, because the tests copy them often.
func (s *Server) template(t *testing.T) string {
	t.Helper()
	templates.Lock()
	defer templates.Unlock()
	if dir := templates.folders[s.install.programs]; dir != "" {
		return dir
	}
	dir, err := os.MkdirTemp("", "postgres-template-")
	if err == nil {
		err = s.data.Owner.Chown(dir)
	}
	if err == nil {
		_, err = s.install.run(t.Context(), "initdb", "-D", dir, "-A", "peer", "--no-sync", "--wal-segsize="+fmt.Sprint(segment>>20))
	}
	if err == nil {
		cmd := s.install.command(t.Context(), "postgres", "--single", "-F", "-D", dir, "-c", "exit_on_error=on", "postgres")
		cmd.Stdin = strings.NewReader("ALTER DATABASE template0 IS_TEMPLATE false\nDROP DATABASE template0\n")
		_, err = service.Output(cmd)
	}
	if err != nil {
		t.Fatal(errors.Join(err, os.RemoveAll(dir)))
	}
	templates.folders[s.install.programs] = dir
	return dir
}

// segment is the size of a file of the log in the tests.
const segment = 4 << 20
