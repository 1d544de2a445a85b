package hosts

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/textfile"
	"murakumo/internal/testkit/needs"
)

// Whatever a file contains, its names can be published, written and read again. Each mistake has a place
// in the file.
func FuzzParse(f *testing.F) {
	f.Add([]byte("127.0.0.1\tlocalhost\n10.0.9.20 nas NAS.example.com nas-2 # in the cellar\n10.0.9.21\nfe80::1%eth0 zone\n::ffff:10.0.9.23 mapped\n"))
	f.Add([]byte("10.0.0.1 a\r\n\t10.0.0.2\u00a0b\n#\n10.0.0.1 a#b\n"))
	f.Add([]byte("10.0.0.1 \xff\x00 ü\n\xc3 10.0.0.1"))
	f.Add([]byte("\r0")) // a carriage return alone ends a line, too
	rules := Rules{Domain: "example.com"}
	f.Fuzz(func(t *testing.T, data []byte) {
		lines := strings.Split(string(textfile.Decode(data)), "\n")
		hosts, bad, _ := Parse("hosts", data, rules)
		names := slices.Collect(hosts.All())
		if len(names) != hosts.Len() {
			t.Fatalf("Len is %d, All returns %d", hosts.Len(), len(names))
		}
		of := map[int]bool{}
		for _, n := range names {
			of[n.Line] = true
			r := catalog.Record{Name: n.Name, Addr: n.Addr, Priority: catalog.Master, Weight: 100, Static: true}
			if err := r.Check(); err != nil {
				t.Fatal(err)
			}
			name := n.Name
			if strings.HasSuffix(name, ".example.com") {
				name += ".example.com" // reading removes the domain once
			}
			line := n.Addr.String() + " " + name
			again, bad, _ := Parse("again", []byte(strings.Repeat("\n", n.Line-1)+line), rules)
			if got := slices.Collect(again.All()); len(bad) > 0 || !slices.Equal(got, []Name{n}) {
				t.Fatalf("%q is %v, written %q it is %v (%v)", lines[n.Line-1], n, line, got, bad)
			}
		}
		if hosts.Lines() != len(of) {
			t.Fatalf("%d lines, names of %d", hosts.Lines(), len(of))
		}
		for _, p := range bad {
			if p.Line < 1 || p.Line > len(lines) || p.Column < 1 || p.Column > utf8.RuneCountInString(lines[p.Line-1]) {
				t.Fatalf("no such place: %v", p)
			}
		}
	})
}

// Of a file with many mistakes, only the first ones are reported.
func TestManyBadLines(t *testing.T) {
	text := strings.Repeat("0.0.0.0 ads.example\n", 1000) + "10.0.9.9 rds\n"
	hosts, bad, more := Parse("/etc/blocked", []byte(text), Rules{})
	want := []Name{{1001, netip.MustParseAddr("10.0.9.9"), "rds"}}
	if got := slices.Collect(hosts.All()); !slices.Equal(got, want) || len(bad) != maxBadLines || more != 1000-maxBadLines {
		t.Errorf("%v, %d mistakes, %d more", got, len(bad), more)
	}
	if got, want := fmt.Sprint(bad[1]), `/etc/blocked:2:1: expected an address and its names, found "0.0.0.0", which is not the address of a host`; got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// Names need about as much memory as the file, whatever it looks like, and listing them allocates
// nothing.
func TestMemory(t *testing.T) {
	needs.Long(t)
	lines := func(line string, n int) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, line, i&0xff, i)
		}
		return b.String()
	}
	names := func(n int) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, " %x", i)
		}
		return b.String()
	}
	for what, tt := range map[string]struct {
		text  string
		names int
	}{
		"as they are":         {lines("10.1.2.%d thing-%[2]d.example.com thing-%[2]d t%[2]d # a thing\r\n", 1000), 2000},
		"short names":         {lines("10.0.0.%d %[2]x\n", 1000), 1000},
		"IPv6":                {lines("2001:db8:0:1::%x %[2]x\n", 1000), 1000},
		"a line of 200,000":   {"2001:db8::1" + names(200_000) + " 0 1 2\n", 200_000},
		"1,000 lines of 1000": {strings.Repeat("10.0.0.1"+names(1000)+"\n", 1000), 1_000_000},
		"far apart":           {lines(strings.Repeat("\n", 200)+"10.0.0.%d %x", 300), 300},
		"nothing":             {"# 10.0.0.1 a\n\n", 0},
	} {
		hosts, bad, _ := Parse("hosts", []byte(tt.text), Rules{Domain: "example.com"})
		if len(bad) > 0 {
			t.Errorf("%s: %v", what, bad[0])
		}
		if len(hosts.coded) > len(tt.text)*9/8 {
			t.Errorf("%s: %d bytes, of %d in the file", what, len(hosts.coded), len(tt.text))
		}
		if n := testing.AllocsPerRun(1, func() {
			n := 0
			for h := range hosts.All() {
				n++
				if h.Line < 1 || !h.Addr.IsValid() || h.Name == "" {
					t.Errorf("%s: %v", what, h)
				}
			}
			if n != tt.names || n != hosts.Len() {
				t.Errorf("%s: %d names, %d by count, expected %d", what, n, hosts.Len(), tt.names)
			}
		}); n > 9 { // on a busy machine, the runtime itself allocates now and then
			t.Errorf("%s: %v allocations", what, n)
		}
	}
}

func TestUTF16WithoutMark(t *testing.T) {
	hosts, bad, _ := Parse("hosts", []byte(strings.Join(strings.Split("10.0.0.1 nas\n", ""), "\x00")), Rules{})
	if hosts.Len() > 0 || len(bad) == 0 || bad[0].String() != "hosts:1:2: "+textfile.ErrZeroByte.Error() {
		t.Errorf("%d names, mistakes: %v", hosts.Len(), bad)
	}
}
