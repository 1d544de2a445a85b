package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
)

// redisSession is the [appSession] of Redis. Its customers are a hash, its orders a sorted set, its events lists, and
// the keys of bulk loads strings.
type redisSession struct{ *redisClient }

// loaded is the table of the bulk loads.
const loaded = "loaded"

func (redisSession) prepare(context.Context) error { return nil }

func (s redisSession) commit(ctx context.Context, changes ...change) error {
	return s.confirm(ctx, "MULTI\r\n"+redisCommands(changes)+"EXEC\r\n")
}

func (s redisSession) ownJobs() []job { return []job{{"bulk loads", s.load}} }

// load replaces many keys in one pipeline, as redis-cli --pipe does.
func (s redisSession) load(ctx context.Context, l *ledger) error {
	var changes []change
	for range largeRows / 4 {
		n := l.next()
		changes = append(changes, change{entry: entry{loaded, n}, rows: 1, amount: n})
	}
	for _, e := range l.changeable(loaded) {
		changes = append(changes, change{entry: e})
	}
	return l.note(s.confirm(ctx, redisCommands(changes)), changes...)
}

// redisCommands returns changes as commands, a line each.
func redisCommands(changes []change) string {
	var text strings.Builder
	for _, c := range changes {
		key := fmt.Sprintf("%s:%d", c.table, c.n)
		var command string
		switch {
		case c.table == customers:
			command = fmt.Sprintf("HSET customers %d %d", c.n, c.amount)
		case c.table == orders && c.rows == 0:
			command = fmt.Sprintf("ZREM orders %d", c.n)
		case c.table == orders:
			command = fmt.Sprintf("ZADD orders %d %d", c.amount, c.n)
		case c.rows == 0:
			command = "DEL " + key
		case c.table == events:
			command = fmt.Sprintf("RPUSH %s %d%s", key, c.amount, strings.Repeat("x", rowBytes))
		default:
			command = fmt.Sprintf("SET %s %d", key, c.amount)
		}
		text.WriteString(strings.Repeat(command+"\r\n", max(c.rows, 1)))
	}
	return text.String()
}

// confirm sends commands, and fails unless a replica has them.
func (s redisSession) confirm(ctx context.Context, commands string) error {
	replicas, err := s.lastAnswer(ctx, commands+"WAIT 1 500\r\n")
	if err == nil && replicas == ":0" {
		return errUnconfirmed
	}
	return err
}

// lastAnswer sends commands, and returns the last line of their answers. It fails if one of these is an error.
func (s redisSession) lastAnswer(ctx context.Context, commands string) (last string, err error) {
	deadline, _ := ctx.Deadline() // without one, it waits
	if err := s.conn.SetDeadline(deadline); err != nil {
		return "", err
	}
	if _, err := io.WriteString(s.conn, commands+"PING\r\n"); err != nil {
		return "", err
	}
	for {
		line, err := s.in.ReadString('\n')
		switch line = strings.TrimSpace(line); {
		case err != nil:
			return "", err
		case strings.HasPrefix(line, "-"):
			return "", errors.New(line)
		case line == "+PONG":
			return last, nil
		}
		last = line
	}
}

// readKeys returns the lines for [parseTables], with commas between them.
const readKeys = `local lines = {}
local function add(...) lines[#lines+1] = table.concat({...}, ' ') end
local function addPairs(name, all) for i = 1, #all, 2 do add(name, all[i], 1, all[i+1]) end end
addPairs('customers', redis.call('HGETALL', 'customers'))
addPairs('orders', redis.call('ZRANGE', 'orders', 0, -1, 'WITHSCORES'))
for _, key in ipairs(redis.call('KEYS', 'events:*')) do
	local rows, sum = redis.call('LRANGE', key, 0, -1), 0
	for _, row in ipairs(rows) do sum = sum + row:match('%d+') end
	add('events', key:match('%d+'), #rows, sum)
end
for _, key in ipairs(redis.call('KEYS', 'loaded:*')) do add('loaded', key:match('%d+'), 1, redis.call('GET', key)) end
return table.concat(lines, ',')`

func (s redisSession) read(ctx context.Context) (tables, error) {
	text, err := s.lastAnswer(ctx, fmt.Sprintf("*3\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n0\r\n", len(readKeys), readKeys))
	if err != nil {
		return nil, err
	}
	return parseTables(strings.FieldsFunc(text, func(r rune) bool { return r == ',' }))
}
