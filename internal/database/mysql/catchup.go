package mysql

// catchUpTarget is where the primary's binary log ended when a replica began to follow it without
// acknowledging. A replica that has applied that much has all that it ever acknowledged.
type catchUpTarget struct {
	account string // of the replica, which names the promotion; "": there is no target
	at      coordinates
}

// maxResent is how many bytes of the binary log a replica may have to receive again when it begins
// to acknowledge. Commits wait for that. What it has never received needs no limit here: a primary
// lists a replica only after it has sent it the whole log, see readCaughtUp.
const maxResent = 16 << 20

// allowsSwitch reports whether a replica can reconnect by coordinates without catching up further.
// Its coordinates are right once it has passed the target. In a later file, they can be the start
// of that file after a reconnect.
func (t catchUpTarget) allowsSwitch(r replicaStatus) bool {
	applied, received := r.applied(), r.received()
	isInOneFile := applied.file == t.at.file && received.file == t.at.file
	hasPassed := t.account == r["Source_User"] && isInOneFile && applied.at >= t.at.at
	return hasPassed && received.at <= applied.at+maxResent
}
