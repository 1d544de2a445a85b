package machine

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/program"
)

// unsafeFiles returns which users can change the configuration or a key file, read a secret, or redirect what the
// daemon writes, and should not.
func unsafeFiles(cfg *config.Config) (problems []string) {
	files := append([]string{cfg.Path}, cfg.SecretFiles...)
	slices.Sort(files)
	for _, path := range slices.Compact(files) {
		if !filepath.IsAbs(path) {
			continue // where it is depends on the folder in which the daemon was started
		}
		if err := (program.Rules{}).CheckFile(path); err != nil {
			problems = append(problems, err.Error())
		}
		if info, err := os.Stat(path); err == nil && slices.Contains(cfg.SecretFiles, path) && info.Mode().Perm()&0o004 != 0 {
			problems = append(problems, fmt.Sprintf("%s has a secret and is readable by others (mode %04o)%s", path, info.Mode().Perm(), program.Rules{}.Repair("chmod o-r", path)))
		}
	}
	for _, path := range []string{cfg.Log.Path, filepath.Join(cfg.WorkingDir, "lib", "murakumo")} {
		if err := program.CheckPlace(path); err != nil && filepath.IsAbs(path) {
			problems = append(problems, err.Error())
		}
	}
	return problems
}

// FileProblems returns what is wrong with the files and the programs that a configuration names.
// known is false if their disk hangs.
func FileProblems(cfg *config.Config) (all []problem.Problem, known bool) {
	return unlessHanging("files "+cfg.Path, writePatience, func() []problem.Problem {
		all := append(hookProblems(cfg), keepalivedProblems(cfg)...)
		for _, detail := range unsafeFiles(cfg) {
			all = append(all, problem.UnsafeFile.With(problem.Detail{Detail: detail}))
		}
		return all
	})
}
