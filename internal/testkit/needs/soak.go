package needs

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Soak reports whether the test runs under make soak, where it may take long.
func Soak() bool { return os.Getenv("MURAKUMO_SOAK") == "true" }

// ForSoak is the reason of a test that only make soak runs. The last line of make test counts them.
const ForSoak = "takes long: make soak runs it"

// OnlySoak skips the test, except under make soak.
func OnlySoak(t testing.TB) {
	t.Helper()
	if !Soak() {
		t.Skip(ForSoak)
	}
}

// soakSeed is drawn once for each process, so that one number repeats a test that calls Seed several times.
var soakSeed = rand.Uint64N(1e9)

// Seed returns the seed for the random numbers of a test: always the same one, and under make soak another one in each
// run. MURAKUMO_SEED repeats a run.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if text := os.Getenv("MURAKUMO_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("MURAKUMO_SEED: %v", err)
		}
	} else if Soak() {
		seed = soakSeed
	}
	t.Logf("MURAKUMO_SEED=%d repeats these random numbers", seed)
	return seed
}
