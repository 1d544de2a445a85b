package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Scanners know Go's standard library only under this name.
func TestStandardLibrary(t *testing.T) {
	list, err := components([]string{os.Args[0]})
	if err != nil || !slices.ContainsFunc(list, func(c component) bool { return strings.HasPrefix(c.PURL, "pkg:golang/stdlib@1.") }) {
		t.Errorf("%v, %v", list, err)
	}
}
