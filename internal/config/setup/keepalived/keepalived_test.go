package keepalived

import (
	"fmt"
	"io/fs"
	"net/netip"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"murakumo/internal/config"
	"murakumo/internal/config/tree"
	"murakumo/internal/lib/program"
	"murakumo/internal/testkit/golden"
)

// testHost has the programs of a usual host, and the user nobody.
var testHost = Host{
	Find: func(program string) string {
		if strings.HasPrefix(program, "missing") {
			return ""
		}
		return "/usr/bin/" + program
	},
	Resolve: func(path string) string { return path },
	Group:   func(user string) string { return map[string]string{"nobody": "nogroup"}[user] },
	Examine: func([]string) error { return nil },
	Own:     func(a netip.Addr) bool { return a == netip.MustParseAddr("10.0.0.1") },
	Taken: func(listen netip.AddrPort, udp bool) bool {
		return !udp && (listen.Port() == 22 || listen.String() == "10.0.0.1:84")
	},
}

// translate returns the translation of the first file of an archive, which can include or run the others.
func translate(archive *txtar.Archive, host Host) Translation {
	host.Scripts = func(command []string) []program.Script {
		all := []program.Script{{Text: strings.Join(command, " ")}}
		for _, f := range archive.Files {
			if name := "/etc/keepalived/" + f.Name; slices.Contains(command, name) {
				all = append(all, program.Script{Path: name, Text: string(f.Data)})
			}
		}
		if strings.HasSuffix(command[0], "unreadable") {
			all = append(all, program.Script{Path: command[0], Err: fs.ErrPermission})
		}
		return all
	}
	include := func(pattern string) (found []File) {
		for _, f := range archive.Files {
			if ok, _ := path.Match(pattern, "/etc/keepalived/"+f.Name); ok {
				found = append(found, File{"/etc/keepalived/" + f.Name, f.Data})
			}
		}
		return found
	}
	statements, remarks := Read(File{"keepalived.conf", archive.Files[0].Data}, "server-1", func(pattern string) []File {
		return include(path.Join("/etc/keepalived", strings.TrimPrefix(pattern, "/etc/keepalived")))
	})
	tr := Translate(statements, host)
	tr.Remarks = append(remarks, tr.Remarks...)
	return tr
}

func translateText(text string, host Host) Translation {
	return translate(&txtar.Archive{Files: []txtar.File{{Name: "keepalived.conf", Data: []byte(text)}}}, host)
}

// parse returns the configuration that the daemon reads. It accepts programs that this machine does not have.
func parse(tr Translation) (*config.Config, error) {
	return config.Parse("murakumo.yml", []byte("auth-key: a secret of 24 letters\nhost: 192.0.2.1, server-1\nport: 0\n"+tr.Text), config.Options{Running: true})
}

// TestFiles: each archive has a keepalived.conf and what follows from it.
func TestFiles(t *testing.T) {
	golden.Files(t, "testdata/*.txt", func(t *testing.T, text string) string {
		archive := txtar.Parse([]byte(text))
		var in []txtar.File
		for _, f := range archive.Files {
			if strings.HasSuffix(f.Name, ".conf") || strings.HasSuffix(f.Name, ".sh") {
				in = append(in, f)
			}
		}
		archive.Files = in
		tr := translate(archive, testHost)
		var told strings.Builder
		if tr.Address.IsValid() || tr.Peers != nil {
			fmt.Fprintf(&told, "host %v, peers %v\n", tr.Address, tr.Peers)
		}
		for _, r := range tr.Remarks {
			if r.Blocks {
				told.WriteString("BLOCKS ")
			}
			fmt.Fprintln(&told, r)
		}
		if tr.Unneeded != nil {
			fmt.Fprintln(&told, "not needed:", strings.Join(tr.Unneeded, ", "))
		}
		if cfg, err := parse(tr); err != nil {
			if !tr.Blocked() { // otherwise it is not written
				t.Errorf("%v\n%s", err, tr.Text)
			}
		} else if warnings := config.Errors(cfg.Warnings).Error(); strings.Contains(warnings, "$") {
			t.Errorf("the program wrote that itself: %s", warnings)
		}
		archive.Files = append(archive.Files, txtar.File{Name: "murakumo.yml", Data: []byte(tr.Text)}, txtar.File{Name: "remarks", Data: []byte(told.String())})
		return string(txtar.Format(archive))
	})
}

// FuzzTranslate: any text leads to a configuration that is valid YAML, in a short time.
func FuzzTranslate(f *testing.F) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		f.Fatalf("no samples: %v", err)
	}
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(archive.Files[0].Data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		tr := translateText(string(data), testHost)
		r := new(tree.Report)
		r.Parse(tree.NewSource("murakumo.yml", 0, []byte(tr.Text)))
		if err := r.Errors(); err != nil {
			t.Errorf("%v\n%s", err, tr.Text)
		}
	})
}

// Servers on several ports keep their check.
func TestCheckOfSeveralPorts(t *testing.T) {
	const server = "real_server 10.0.0.9 %d {\nTCP_CHECK {\n}\n}\n"
	cfg, err := parse(translateText(fmt.Sprintf("virtual_server 10.0.0.100 80 {\nlb_kind NAT\n"+server+server+"}\n", 81, 82), testHost))
	if err != nil || len(cfg.Proxies) != 1 || cfg.Proxies[0].Check.String() != "tcp_check" {
		t.Errorf("%+v, %v", cfg, err)
	}
}
