package needs

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Cache is where the sandbox has what test/sandbox/fill has downloaded.
const Cache = "/var/cache/murakumo-e2e"

// InSandbox reports whether the test runs under test/sandbox/run.
func InSandbox() bool { return os.Getenv("MURAKUMO_SANDBOX") == "true" }

// Missing ends a test that cannot run here. The sandbox has all that tests need, so there the test fails.
func Missing(t testing.TB, why string) {
	t.Helper()
	if InSandbox() {
		t.Fatal(why)
	}
	t.Skip(why + "; as root, test/sandbox/run go test … runs this test")
}

// Root ends a test that needs root, unless it runs in the sandbox. So no test changes the machine itself.
func Root(t testing.TB) {
	t.Helper()
	if !InSandbox() || os.Geteuid() != 0 {
		Missing(t, "needs root in the sandbox")
	}
}

// Program returns the path of a program that the test runs, and pkg is its Debian package. Such tests run only in the
// sandbox: it has the same versions on each machine, and ends what a test leaves.
func Program(t testing.TB, name, pkg string) string {
	t.Helper()
	if testing.Short() {
		t.Skipf("runs %s, which -short does without", name)
	}
	if !InSandbox() {
		Missing(t, "runs "+name)
	}
	found, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: does test/sandbox/packages have %s? For those of more-packages, run the sandbox with MORE_PACKAGES=true", err, pkg)
	}
	return found
}

// LeftOut begins the reason of a test that the sandbox cannot run on each machine. The last line of make test
// names what follows it.
const LeftOut = "left out: "

// Conda returns the folder with the programs of a server that Debian lacks, such as mysql-server-8.4. Only make soak
// runs such a test, so make test is the same on each machine. If test/sandbox/conda has not fetched the server, the test is left out.
func Conda(t testing.TB, server string) string {
	t.Helper()
	OnlySoak(t)
	folder := filepath.Join(Cache, server)
	if _, err := os.Stat(folder + ".complete"); err != nil || testing.Short() || !InSandbox() {
		t.Skipf("%s%s (needs micromamba)", LeftOut, server)
	}
	return filepath.Join(folder, "bin")
}

// IPv6 leaves a test out on a kernel without IPv6.
func IPv6(t testing.TB) {
	t.Helper()
	l, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skip(LeftOut + "IPv6 (the kernel has none)")
	}
	l.Close()
}
