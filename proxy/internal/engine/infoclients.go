package engine

import (
	"maps"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/aggregate"
)

// The master sees only the proxies' connections. So the proxy replaces the client fields of INFO with
// data on its own clients, to match CLIENT LIST.

// clientCounters count what has happened to clients since the start or CONFIG RESETSTAT.
type clientCounters struct {
	accepted, rejected               atomic.Int64
	evicted, outputLimit, queryLimit atomic.Int64 // clients closed for exceeding a memory, output buffer or query buffer limit
}

// byField returns the counters, keyed by their field names in INFO.
func (c *clientCounters) byField() map[string]*atomic.Int64 {
	return map[string]*atomic.Int64{
		"total_connections_received":                &c.accepted,
		"rejected_connections":                      &c.rejected,
		"evicted_clients":                           &c.evicted,
		"client_output_buffer_limit_disconnections": &c.outputLimit,
		"client_query_buffer_limit_disconnections":  &c.queryLimit,
	}
}

func (c *clientCounters) load() aggregate.Counts {
	values := aggregate.Counts{}
	for field, counter := range c.byField() {
		values[field] = counter.Load()
	}
	return values
}

func (c *clientCounters) store(values aggregate.Counts) {
	for field, counter := range c.byField() {
		counter.Store(values[field])
	}
}

// noticeReset resets the counters if reply shows that a CONFIG RESETSTAT has succeeded. It is used
// when the command goes only to the master; otherwise answerResetStat resets them.
func (c *clientCounters) noticeReset(reply []byte) ([]byte, bool) {
	if reply[0] == '+' {
		c.store(nil)
	}
	return nil, false
}

// census holds totals over the proxy's connected clients, for the client fields of INFO.
type census struct {
	blocked, tracking, subscribed, watching int64
	maxInput, maxOutput, memory             int64 // in bytes: the largest input buffer, the largest output buffer, and the sum of all buffers
}

// add adds the client c to the totals. If paused is true, CLIENT PAUSE is in effect, and any client
// with a pending request counts as blocked.
func (n *census) add(c *client, paused bool) {
	if c.blocked() || paused && c.pending > 0 {
		n.blocked++
	}
	if trackingState(c).isOn() {
		n.tracking++
	}
	if c.subscriptionCount() > 0 {
		n.subscribed++
	}
	if c.tx.watching() {
		n.watching++
	}
	input, output := int64(c.conn.Unread()+c.tx.bytes), int64(c.conn.Unsent())
	n.maxInput, n.maxOutput, n.memory = max(n.maxInput, input), max(n.maxOutput, output), n.memory+input+output
}

// takeCensus examines all clients and returns the INFO fields that depend on their state, such as
// blocked_clients. It blocks until every event loop has counted its clients.
func (eng *Engine) takeCensus() aggregate.Counts {
	var mu sync.Mutex
	var n census
	eng.sumLoops(func(l *loop) int {
		mu.Lock()
		defer mu.Unlock()
		paused := eng.clock.coarse() < max(eng.masterOnly.pausedUntil.Load(), eng.masterOnly.groupPause.until.Load())
		for c := range l.clients.Values {
			n.add(c, paused)
		}
		return 0
	})
	mu.Lock()
	defer mu.Unlock()
	return aggregate.Counts{
		"blocked_clients": n.blocked, "clients_in_timeout_table": n.blocked,
		"tracking_clients": n.tracking, "pubsub_clients": n.subscribed, "watching_clients": n.watching,
		"client_recent_max_input_buffer": n.maxInput, "client_recent_max_output_buffer": n.maxOutput,
		"mem_clients_normal": n.memory,
	}
}

// describeClients returns the master's INFO text with the client fields and the zone replaced by this proxy's own
// values. census holds additional values from takeCensus, and may be nil.
func (eng *Engine) describeClients(info string, census aggregate.Counts) string {
	own := eng.counters.load()
	own["connected_clients"], own["maxclients"] = eng.clients.Load(), eng.settings.Current().ClientLimit
	maps.Copy(own, census)
	ownZone := eng.cfg.Zone != "" || eng.source.GroupID() != "" // otherwise the field of a Valkey server passes
	var b strings.Builder
	for line := range strings.Lines(info) {
		name, value, _ := resp.CutInfoLine(line)
		if n, ok := own[name]; ok {
			if name == "blocked_clients" || name == "clients_in_timeout_table" {
				// The proxy counts all requests that may block, including those that have not reached
				// the master yet, so cap its count at the master's.
				atMaster, _ := strconv.ParseInt(value, 10, 64)
				n = min(n, atMaster)
			}
			line = name + ":" + strconv.FormatInt(n, 10) + "\r\n"
		}
		if name != "availability_zone" || !ownZone {
			b.WriteString(line)
		}
		if name == "io_threads_active" && ownZone { // the master may lack the field, which follows this one in Valkey
			b.WriteString("availability_zone:" + eng.cfg.Zone + "\r\n")
		}
	}
	return b.String()
}

// correctInfo puts the proxy's client counters into the master's reply to an INFO inside a
// transaction. Fields that require examining every client, such as blocked_clients, keep the master's
// values, because correctInfo runs on an event loop and must not wait for the other loops.
func (eng *Engine) correctInfo(reply []byte) ([]byte, bool) {
	v, err := resp.Parse(reply)
	if err != nil || v.Err() != nil {
		return nil, false
	}
	proto := 2
	if reply[0] == '=' {
		proto = 3
	}
	return resp.AppendVerbatim(nil, proto, "txt", eng.describeClients(v.Text, nil)), true
}

var infoCommand = command.Lookup([]byte("info"))

// asksForConditions reports whether an INFO request names only the proxy section. The proxy answers
// such a request itself, even when it cannot reach a master.
func asksForConditions(args [][]byte) bool {
	return len(args) == 2 && is(args[1], protocol.ProxySection)
}

func answerConditions(c *client, _ [][]byte) bool {
	return c.reply(resp.AppendVerbatim(nil, c.proto(), "txt", c.loop.engine.info()))
}
