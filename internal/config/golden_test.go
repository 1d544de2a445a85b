package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"murakumo/internal/check/expr"
)

const goldenHint = "If that is intended, as after a new key with a default, run: go test ./internal/config -run TestGolden -update"

// TestGolden loads each NAME.yml of the archives in testdata. It compares the configuration, or the mistakes,
// with NAME.out, where "all checks" stands for their names.
func TestGolden(t *testing.T) {
	archives, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(archives) == 0 {
		t.Fatalf("no archives in testdata: %v", err)
	}
	var checks []string
	for _, s := range expr.Signatures() {
		checks = append(checks, s.Name)
	}
	for _, path := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txtar"), func(t *testing.T) {
			archive, err := txtar.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}
			var out []txtar.File
			for i, f := range archive.Files {
				name, ok := strings.CutSuffix(f.Name, ".yml")
				if !ok {
					continue
				}
				want := ""
				if i+1 < len(archive.Files) && archive.Files[i+1].Name == name+".out" {
					want = string(archive.Files[i+1].Data)
				}
				got := strings.ReplaceAll(outcome(Parse(f.Name, f.Data, testOptions())), strings.Join(checks, ", "), "all checks")
				out = append(out, f, txtar.File{Name: name + ".out", Data: []byte(got)})
				t.Run(name, func(t *testing.T) {
					if got != want && !*update {
						t.Errorf("%s\ngot:\n%s\nwant:\n%s\n%s", f.Data, got, want, goldenHint)
					}
				})
			}
			if *update {
				archive.Files = out
				if err := os.WriteFile(path, txtar.Format(archive), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
