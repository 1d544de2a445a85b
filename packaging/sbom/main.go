// Command sbom lists the modules in programs, for tools that search them for known vulnerabilities. The list is in the form
// of CycloneDX.
//
//	sbom VERSION PROGRAM... >murakumo.cdx.json
package main

import (
	"cmp"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

type component struct {
	Type    string `json:"type"`
	Ref     string `json:"bom-ref"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl"`
}

func module(kind, path, version string) component {
	purl := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
	return component{kind, purl, path, version, purl}
}

// components returns the modules in programs.
func components(programs []string) ([]component, error) {
	all := map[string]component{}
	for _, path := range programs {
		info, err := buildinfo.ReadFile(path)
		if err != nil {
			return nil, err
		}
		std := module("library", "stdlib", strings.TrimPrefix(info.GoVersion, "go")) // the name that OSV and Trivy match
		all[std.Ref] = std
		for _, m := range info.Deps {
			if m.Replace != nil {
				m = m.Replace
			}
			c := module("library", m.Path, m.Version)
			all[c.Ref] = c
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b component) int { return cmp.Compare(a.Ref, b.Ref) }), nil
}

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: sbom VERSION PROGRAM...")
		os.Exit(2)
	}
	version := os.Args[1]
	list, err := components(os.Args[2:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
	out := json.NewEncoder(os.Stdout)
	out.SetIndent("", "  ")
	out.SetEscapeHTML(false)
	out.Encode(map[string]any{
		"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
		"metadata":   map[string]any{"component": module("application", "murakumo", version)},
		"components": list,
	})
}
