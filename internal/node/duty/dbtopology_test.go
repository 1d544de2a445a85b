package duty

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/core/lease"
	"murakumo/internal/database"
	"murakumo/internal/database/rules"
	"murakumo/internal/testkit/compat"
	"murakumo/internal/testkit/needs"
)

// A topology that fits into the lease without its floor can always be stored.
func TestFloorYieldsItsRoom(t *testing.T) {
	floor := rules.Floor{Position: database.Position{Timeline: 3, Offset: 100}, Holders: 1}
	shortest, _ := json.Marshal(rules.Topology{SystemID: "7"})
	for length, want := range map[int]rules.Floor{1: floor, lease.MaxData - len(shortest) + 1: {}} {
		data, err := encodeTopology(rules.Topology{SystemID: strings.Repeat("7", length), Floor: floor})
		if got, _ := decodeTopology(data); err != nil || len(data) > lease.MaxData || got.Floor != want {
			t.Errorf("%d bytes with the floor %v, want %v: %v", len(data), got.Floor, want, err)
		}
	}
}

// rewriteTopology is a program for the source of the last release without floors. It decodes and
// encodes the value of a lease as that release does for each promotion.
const rewriteTopology = `package main

import (
	"encoding/json"
	"log"
	"os"

	"murakumo/internal/database"
)

func main() {
	var topology database.Note
	if err := json.NewDecoder(os.Stdin).Decode(&topology); err != nil {
		log.Fatal(err)
	}
	topology.Timeline++
	if err := json.NewEncoder(os.Stdout).Encode(topology); err != nil {
		log.Fatal(err)
	}
}
`

// An earlier release can run adopt, accept-loss or promote. It must not carry the floor along.
func TestEarlierReleaseResetsTheFloor(t *testing.T) {
	needs.Long(t)
	i := slices.IndexFunc(compat.Releases, func(r compat.Release) bool { return r.Name == "e880935e" })
	source := compat.Releases[i].Source(t)
	dir := filepath.Join(source, "cmd", "rewrite")
	err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, "main.go"), []byte(rewriteTopology), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	before := compat.Sample(reflect.TypeFor[rules.Topology]()).(rules.Topology)
	data, err := encodeTopology(before)
	if stored, _ := decodeTopology(data); err != nil || stored.Floor == (rules.Floor{}) {
		t.Fatalf("this release stores no floor: %s, %v", data, err)
	}
	rewrite := needs.Command(filepath.Join(compat.Build(t, source, "rewrite"), "rewrite"))
	rewrite.Stdin = bytes.NewReader(data)
	if data, err = rewrite.Output(); err != nil {
		t.Fatal(err)
	}
	after, err := decodeTopology(data)
	if err != nil || after.Timeline != before.Timeline+1 || after.Floor != (rules.Floor{}) {
		t.Errorf("the earlier release stores %s: %v", data, err)
	}
}
