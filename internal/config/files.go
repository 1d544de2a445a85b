package config

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"murakumo/internal/config/tree"
	"murakumo/internal/lib/textfile"
)

// Files are the texts of a configuration, with its secrets.
type Files struct {
	Path string `json:"path"`
	Main []byte `json:"main"`
	// Parts are the files in [Folder], by their names.
	Parts map[string][]byte `json:"parts"`
}

// IsPart reports whether a file of this name in [Folder] belongs to the configuration.
func IsPart(name string) bool {
	ending := filepath.Ext(name)
	return (ending == ".yml" || ending == ".yaml") && name[0] != '.' && name == filepath.Base(name)
}

// ReadFiles reads the texts of a configuration, and checks nothing.
func ReadFiles(path string) (Files, error) {
	files := Files{Path: path, Parts: map[string][]byte{}}
	parts, err := Parts(path)
	if err != nil {
		return files, err
	}
	for _, part := range parts {
		if files.Parts[filepath.Base(part)], _, err = textfile.Read(part, MaxSize); err != nil {
			return files, err
		}
	}
	if files.Main, _, err = textfile.Read(path, MaxSize); errors.Is(err, fs.ErrNotExist) {
		return files, nil // the parts can have all keys
	}
	return files, err
}

// With returns the files with other parts. A nil text removes its part.
func (f Files) With(parts map[string][]byte) Files {
	all := map[string][]byte{}
	maps.Copy(all, f.Parts)
	maps.Copy(all, parts)
	maps.DeleteFunc(all, func(_ string, text []byte) bool { return text == nil })
	f.Parts = all
	return f
}

// PathOf returns the path of a part.
func (f Files) PathOf(name string) string { return filepath.Join(Folder(f.Path), name) }

// Load returns what [Load] would if the disk had these texts.
func (f Files) Load(opts Options) (*Config, error) {
	const private = 0o600
	l := newLoader(opts)
	source := func(path string, text []byte) part {
		p := part{tree.NewSource(path, orderFile, text), private}
		if info, err := os.Stat(path); err == nil {
			p.mode = info.Mode().Perm()
			l.checkOwnership(p.src.Start())
		}
		return p
	}
	main := source(f.Path, f.Main)
	for _, name := range slices.Sorted(maps.Keys(f.Parts)) {
		l.parts = append(l.parts, source(f.PathOf(name), f.Parts[name]))
	}
	return l.load(main.src, main.mode)
}
