package gate

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"murakumo/internal/host/systemd"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestByHand: the daemon leaves a gate alone that an operator has opened, and the operator one that the daemon has opened.
func TestByHand(t *testing.T) {
	g, units := Gates{Root: t.TempDir()}, []string{`srv-my\x2ddata.mount`}
	for i, step := range []struct {
		do     func([]string) error
		isOpen bool
	}{
		{g.Close, false}, {g.OpenByHand, true}, {g.Close, true}, {g.CloseByHand, false},
		{g.Open, true}, {g.OpenByHand, true}, {g.CloseByHand, true}, {g.Close, false},
		{g.OpenByHand, true}, {g.Open, true}, {g.Close, false},
	} {
		if must(t, step.do(units)); g.IsOpen(units[0]) != step.isOpen {
			t.Fatalf("after step %d, the gate is open: %v", i, !step.isOpen)
		}
	}
}

func TestList(t *testing.T) {
	g := Gates{Root: t.TempDir()}
	entries := []Entry{{Unit: "nginx.service", Service: "web", Skip: true, Owner: "/a\nb"}, {Unit: `srv\x2d1.mount`, Service: "web"}}
	for _, step := range []struct {
		entries   []Entry
		isChanged bool
	}{{nil, false}, {entries, true}, {entries, false}, {entries[1:], true}, {nil, true}} {
		isChanged, err := g.store("/usr/bin/murakumo", step.entries)
		must(t, err)
		got, err := g.List()
		if must(t, err); !slices.Equal(got, step.entries) || isChanged != step.isChanged {
			t.Errorf("got %v, changed: %v; want %+v", got, isChanged, step)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(g.Root, filepath.Dir(Generator), "*")); left != nil {
		t.Errorf("without units, %v is left", left)
	}
}

// generate returns the folder that the generator fills for a gate at srv.mount.
func generate(t *testing.T, fstab string) string {
	t.Helper()
	g, folder := Gates{Root: t.TempDir()}, t.TempDir()
	_, err := g.store("/usr/bin/murakumo", []Entry{{Unit: "srv.mount"}})
	must(t, err)
	must(t, os.WriteFile(filepath.Join(g.Root, "etc/fstab"), []byte(fstab), 0o644))
	must(t, g.Generate(folder))
	return folder
}

func has(folder, file string) bool {
	_, err := os.Lstat(filepath.Join(folder, file))
	return err == nil
}

// TestBootGoesOn: the boot requires no line of fstab that a closed gate can fail, and still all others.
func TestBootGoesOn(t *testing.T) {
	lines := []struct {
		line, unit           string
		isLeftAlone, isTried bool
	}{
		{"/export/a /far none bind", "far.mount", false, true},
		{"UUID=1 /srv/ ext4 defaults 0 2", "srv.mount", false, false},
		{"/dev/b /srv/my\\040data ext4", `srv-my\x20data.mount`, false, true},
		{"/dev/c /srv/later ext4 noauto", "srv-later.mount", true, false},
		{"/srv/share /export none bind", "export.mount", false, true},
		{"/srv/swap none swap sw", "srv-swap.swap", false, true},
		{"/dev/d /d ext4 x-systemd.requires=srv.mount", "d.mount", false, true},
		{"/dev/e /e ext4 x-systemd.requires-mounts-for=/srv/e", "e.mount", false, true},
		{"/dev/f /f ext4 x-systemd.requires=key.service", "f.mount", false, true},
		{"/dev/g /srv2 ext4 x-systemd.requires=var.mount", "srv2.mount", true, false},
		{"/dev/h /var ext4 defaults", "var.mount", true, false},
	}
	fstab := "# /srv/old /var none bind\n"
	for _, l := range lines {
		fstab += l.line + "\n"
	}
	folder := generate(t, fstab)
	for _, l := range lines {
		wanted, _ := os.Readlink(filepath.Join(folder, "local-fs.target.wants", l.unit))
		isLeftAlone, isTried := !has(folder, "local-fs.target.requires/"+l.unit), wanted == "../"+l.unit
		if isLeftAlone != l.isLeftAlone || isTried != l.isTried {
			t.Errorf("%s: left alone: %v, tried: %v", l.line, isLeftAlone, isTried)
		}
	}
}

// TestNoCheckOfTheDisk: fsck would run before the gate of its mount is looked at.
func TestNoCheckOfTheDisk(t *testing.T) {
	for source, device := range map[string]string{
		"/dev/drbd0":        "dev-drbd0",
		"UUID=12-ab":        `dev-disk-by\x2duuid-12\x2dab`,
		`LABEL="my\040srv"`: `dev-disk-by\x2dlabel-my\x5cx20srv`,
	} {
		if folder := generate(t, source+" /srv ext4 noauto 0 2\n"); !has(folder, "systemd-fsck@"+device+".service.d/"+systemd.GateDropIn) {
			t.Errorf("%s can be checked on a standby", source)
		}
	}
}
