package redis

import "testing"

// A replica whose data differ is at the offset of its primary, so Redis by itself would copy nothing.
func TestCopyReplacesDataThatDiffer(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "rdb-key-save-delay 100000") // microseconds: polls see the old data during the transfer
		primary, replica := all[0], all[1]
		primary.choose()
		primary.want("OK", "SET", "price", "right")
		replica.follow(primary)
		replica.send(configSet("replica-read-only", "no"), command{"MSET", "price", "wrong", "stray", "1"}, configSet("replica-read-only", "yes"))
		replica.want("wrong", "GET", "price")

		from := primary.asSource()
		from.Offset = 0 // the primary has been idle
		_, err := replica.Copy(t.Context(), from)
		ok(t, err)
		replica.want("right", "GET", "price")
		replica.want("0", "EXISTS", "stray")
	})
}
