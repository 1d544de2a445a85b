package machine

import "testing"

func TestSumReceived(t *testing.T) {
	const table = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo:   52000     400    0    0    0     0          0         0    52000     400    0    0    0     0       0          0
  eth0:98765432100 70000    0    0    0     0          0         0     9000      90    0    0    0     0       0          0
bond0.17:     300       5    0    0    0     0          0         0        0       0    0    0    0     0       0          0
`
	if got, err := sumReceived(table); got != 70005 || err != nil {
		t.Errorf("got %d, %v", got, err)
	}
	if _, err := sumReceived("eth0: No statistics available.\n"); err == nil {
		t.Error("an interface without counters counts as silent")
	}
}
