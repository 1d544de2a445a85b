package redis

import (
	"cmp"
	"errors"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/program"
)

// serverState is what one poll shows.
type serverState struct {
	program.Answer
	pid          int      // as the server reports it
	configFile   string   // as the server reports it; "": it was started without one
	storedOffset uint64   // the value of offsetKey
	bind         []string // of the running server
	evicts       string   // see evictionPolicy
	announces    string   // replica-announce-ip; untrusted
	buffering    bool     // clients use most of the memory
	unapplied    uint64   // how many commands of a primary or of the append-only file have failed
	persistence  persistence
	refused      error // the refusal of a command that a takeover needs
	unmet        []requirement
}

// persistence is the state of the snapshots and of the append-only file.
type persistence struct {
	appendOnly bool
	saving     bool   // a snapshot or a rewrite of the append-only file runs in the background
	saveFailed bool   // the last snapshot has failed, or aofFailed
	aofFailed  bool   // the last write to the append-only file has failed
	changes    uint64 // of keys, since the last snapshot
}

// getPrefix returns the command that reads the beginning of a key, which is enough for the longest
// timeline. A client can have stored 512 MB there.
func getPrefix(key string) command { return command{"GETRANGE", key, "0", "1023"} }

// The indexes of pollCommands and of their replies.
const (
	replyTimeline = iota
	replyOffset
	replyTime
	replyServer
	replyPersistence
	replyReplication
	replyKeyspace
	replyMinReplicas // from here on, a refusal does not fail the poll
	replyBind
	replyFsync
	replyMemory
	replyAnnounce
	replyStats
	replyErrors
)

// pollCommands change nothing. Between MULTI and DISCARD, the server only checks whether it would
// run a command.
var pollCommands = append([]command{
	replyTimeline:    getPrefix(timelineKey),
	replyOffset:      getPrefix(offsetKey),
	replyTime:        getPrefix(timeKey),
	replyServer:      {"INFO", "server"},
	replyPersistence: {"INFO", "persistence"},
	replyReplication: {"INFO", "replication"},
	replyKeyspace:    {"INFO", "keyspace"},
	replyMinReplicas: {"CONFIG", "GET", "min-replicas-to-write"},
	replyBind:        {"CONFIG", "GET", "bind"},
	replyFsync:       {"CONFIG", "GET", "appendfsync"},
	replyMemory:      {"INFO", "memory"},
	replyAnnounce:    {"CONFIG", "GET", "replica-announce-ip"},
	replyStats:       {"INFO", "stats"},
	replyErrors:      {"INFO", "errorstats"},
	{"MULTI"},
	{"REPLICAOF", "127.0.0.1", "none"},
	{"WAIT", "0", "0"},
	{"DISCARD"},
}, getRequirements()...)

var (
	errLoading     = errors.New("the Redis server reads its data (LOADING)")
	errFollowsName = followsName.With(problem.None{}).Err()
)

// poll queries the role and the position of the server.
func (conn *session) poll() (serverState, error) {
	replies, err := conn.query(pollCommands...)
	if err != nil {
		return serverState{}, err
	}
	state, err := parsePoll(replies)
	state.Errors = conn.countDenials(replies[replyErrors].text)
	return state, err
}

var (
	identifier  = regexp.MustCompile(`^[0-9a-f]{40}$`)
	replicaLine = regexp.MustCompile(`^slave\d+:ip=([^,]*),port=\d+,state=online,offset=(\d+),lag=(\d+)(,|$)`)
)

// parsePoll reads the replies to pollCommands.
func parsePoll(replies []reply) (serverState, error) {
	for _, r := range replies[:replyMinReplicas] {
		if r.err != nil && !isRefusal(r.err, wrongType, loading) {
			return serverState{}, r.err
		}
	}
	state := serverState{
		bind:        strings.Fields(replies[replyBind].text),
		evicts:      evictionPolicy(replies[replyMemory].text),
		announces:   replies[replyAnnounce].text,
		buffering:   isMostlyBuffers(replies[replyMemory].text),
		persistence: parsePersistence(replies[replyPersistence].text),
		refused:     firstForbidden(replies[replyMinReplicas:]),
		unmet:       unmetRequirements(replies[len(replies)-len(requirements):]),
	}
	state.BestEffort = bestEffort(state.persistence, replies[replyFsync].text)
	state.pid, _ = strconv.Atoi(firstField(replies[replyServer].text, "process_id"))
	state.unapplied, _ = parseNumber(firstField(replies[replyStats].text, "unexpected_error_replies"))
	state.configFile = firstField(replies[replyServer].text, "config_file")
	state.Server, state.Version = parseVersion(replies[replyServer].text)
	offset, err := state.parseReplication(replies)
	if err != nil {
		return serverState{}, err
	}
	if isLoading(replies) {
		if !state.Source.IsValid() {
			return serverState{}, errLoading
		}
		state.Loading = true
		state.Missing = program.NoData
		return state, nil
	}
	state.parseKeys(replies)
	state.Offset = cmp.Or(offset, state.storedOffset)
	if state.persistence.appendOnly && !hasReplicated(replies[replyReplication].text) {
		// Redis 8 estimates its offset from the size of the append-only file. That file lacks a part
		// of the stream, on each host another one, so older data can get the higher offset.
		state.Offset = state.storedOffset
	}
	return state, nil
}

// hasReplicated reports whether the server has had a primary or a replica since its start, given the
// response to INFO replication.
func hasReplicated(info string) bool { return lastField(info, "repl_backlog_active") == "1" }

// firstForbidden returns the first refusal of a command that is disabled or not permitted, or nil.
func firstForbidden(replies []reply) error {
	for _, r := range replies {
		if isRefusal(r.err, unknownCommand, noPermission) {
			return r.err
		}
	}
	return nil
}

// isLoading reports whether the server is still reading its data.
func isLoading(replies []reply) bool {
	return firstField(replies[replyPersistence].text, "loading") == "1" ||
		isRefusal(replies[replyTimeline].err, loading)
}

// bestEffort returns the setting with which a power failure costs more than the last second, or "".
func bestEffort(p persistence, fsync string) string {
	switch {
	case !p.appendOnly:
		return "appendonly no"
	case fsync == "no":
		return "appendfsync no"
	}
	return ""
}

// parsePersistence reads the response to INFO persistence.
func parsePersistence(info string) persistence {
	aofFailed := firstField(info, "aof_last_write_status") == "err"
	changes, _ := parseNumber(firstField(info, "rdb_changes_since_last_save"))
	return persistence{
		changes:    changes,
		appendOnly: firstField(info, "aof_enabled") == "1",
		saving: firstField(info, "rdb_bgsave_in_progress") == "1" ||
			firstField(info, "aof_rewrite_in_progress") == "1",
		saveFailed: aofFailed || firstField(info, "rdb_last_bgsave_status") == "err",
		aofFailed:  aofFailed,
	}
}

// parseReplication sets the role, the IDs, and the replicas or the source. It returns the
// replication offset.
//
// Any client that acts as a replica can inject lines into the list of replicas. So a field counts
// only on the side of that list where the server prints it.
func (state *serverState) parseReplication(replies []reply) (offset uint64, err error) {
	info := replies[replyReplication].text
	role := firstField(info, "role")
	state.Primary = role == "master"
	state.RunID = firstField(replies[replyServer].text, "run_id")
	state.HistoryID = lastField(info, "master_replid")
	offset, hasOffset := parseNumber(lastField(info, "master_repl_offset"))
	hasRole := state.Primary || role == "slave"
	hasIDs := identifier.MatchString(state.RunID) && identifier.MatchString(state.HistoryID)
	if !hasRole || !hasIDs || !hasOffset {
		return 0, errNotRedis
	}
	if state.Primary {
		state.Replicas = parseReplicas(info)
		if n, err := strconv.ParseUint(replies[replyMinReplicas].text, 10, 31); err == nil {
			state.Sync = &program.SyncReplicas{Acks: int(n)}
		}
		return offset, nil
	}
	if firstField(info, "master_link_status") != "down" || firstField(info, "master_sync_in_progress") != "0" {
		state.Source = parseAddress(firstField(info, "master_host"))
		if !state.Source.IsValid() {
			return 0, errFollowsName
		}
	}
	return offset, nil
}

// parseKeys reads the daemon's keys. A key with any other content than the daemon stores there
// counts as missing, and the primary stores it again.
func (state *serverState) parseKeys(replies []reply) {
	timeline, err := program.ParseTimeline(replies[replyTimeline].text)
	switch {
	case err == nil:
		state.Timeline = timeline
	case strings.Contains(replies[replyKeyspace].text, ":keys="):
		state.Missing = program.NoTimeline
		state.Unidentified = explainNoTimeline(state.evicts)
	default:
		state.Missing = program.NoData
	}
	state.storedOffset, _ = parseNumber(replies[replyOffset].text)
	if seconds, err := strconv.ParseUint(replies[replyTime].text, 10, 33); err == nil { // until the year 2242
		state.LastWriteAt = time.Unix(int64(seconds), 0)
	}
}

// parseReplicas returns the replicas that are streaming now.
func parseReplicas(replication string) (all []program.Replica) {
	for line := range strings.Lines(replication) {
		m := replicaLine.FindStringSubmatch(strings.TrimSpace(line))
		if m == nil {
			continue
		}
		offset, hasOffset := parseNumber(m[2])
		lag, hasLag := parseNumber(m[3])
		isRecent := hasLag && lag <= maxLag
		if host := parseAddress(m[1]); host.IsValid() && hasOffset && isRecent {
			all = append(all, program.Replica{Host: host, Offset: offset})
		}
	}
	return all
}

// firstField returns the value of the first field with this name in a response to INFO, or "".
func firstField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// lastField returns the value of the last field with this name in a response to INFO, or "".
func lastField(info, name string) string {
	return firstField(info[max(0, strings.LastIndex(info, "\n"+name+":")):], name)
}

// parseNumber reads a number that is small enough for sums. It returns 0 for anything else.
func parseNumber(text string) (n uint64, ok bool) {
	n, err := strconv.ParseUint(text, 10, 62)
	if err != nil {
		return 0, false
	}
	return n, true
}

// parseAddress reads an address and drops its zone, which can be any text.
func parseAddress(text string) netip.Addr {
	a, _ := netip.ParseAddr(text)
	return a.WithZone("")
}
