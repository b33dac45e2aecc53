package workload

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

func at(ms int) time.Time { return time.UnixMilli(int64(ms)) }

func span(from, to int) Spans { return Spans{{From: at(from), To: at(to)}} }

// parseHistory reads entries such as "a1 10 20 GET k = v", separated by "|": a connection, two times in milliseconds, the
// commands and any reply. The letter names the proxy; x and y share a floating address. MESSAGE, DRAINED, EOF and TIMEOUT
// happen to a connection.
func parseHistory(text string) (h history) {
	conns, watches, gets := map[string]*connection{}, map[string]*operation{}, map[string]*operation{}
	var load *operation
	for entry := range strings.SplitSeq(text, "|") {
		entry, reply, _ := strings.Cut(strings.TrimSpace(entry), " = ")
		f := strings.SplitN(entry, " ", 4)
		name := f[0]
		o := &operation{sent: instantOf(at(number(f[1]))), ended: instantOf(at(number(f[2]))), reply: reply}
		o.awaited = o.sent
		if conns[name] == nil {
			conns[name] = &connection{name: name, id: int(name[0]) << 20, greeted: o.sent, endpoint: min(name[:1], "x"), dialed: o.sent}
			h.connections = append(h.connections, conns[name])
		}
		for c := range strings.SplitSeq(f[3], ";") {
			o.commands = append(o.commands, strings.Fields(c))
		}
		if o.conn = conns[name]; happenToConnection(o) {
			continue
		}
		o.key = key{use: overwrites, name: "k"}
		switch {
		case o.isTransaction():
			o.watch, o.basis = watches[name], gets[name]
		case o.name() == "GET":
			gets[name] = o
		case o.name() == "WATCH":
			o.key, watches[name] = key{}, o
		case o.name() == "SCRIPT":
			o.key, o.reply, load = key{}, scriptDigest(o.commands[0][2]), o
		case o.name() == "EVALSHA":
			o.basis = load
		case o.name() == "PUBLISH":
			o.key.use = subscriptions
		}
		h.operations = append(h.operations, o)
	}
	return h
}

func happenToConnection(o *operation) bool {
	switch c := o.conn; o.name() {
	case "SUBSCRIBE":
		c.subscription = o
	case "MESSAGE":
		for _, text := range o.commands[0][1:] {
			c.messages = append(c.messages, message{"k", text, o.ended})
		}
	case "DRAINED":
		c.drained = true
	case "EOF":
		c.failure, c.closed = io.EOF, o.ended
	case "TIMEOUT":
		c.failure, c.closed = os.ErrDeadlineExceeded, o.ended
	default:
		return false
	}
	return true
}

func TestCheck(t *testing.T) {
	const (
		noOrder      = "no order"
		noCause      = "listed cause"
		overwritten  = "a1 0 1 SET k u = +OK | a1 100 101 SET k v = +OK | "
		watching     = "a1 0 1 WATCH k = +OK | a1 2 3 GET k = nil | "
		watchingLate = "a1 70 71 WATCH k = +OK | a1 72 73 GET k = nil | a1 80 81 GET k; SET k u = nil"
		unwritten    = "a1 0 1 SET k u = +OK | a1 100 101 SET k v = -NOACKS not confirmed by the append-only file | a1 102 103 GET k = v | "
		published    = "b1 0 1 SUBSCRIBE k | a1 2 3 PUBLISH k u = :1 | a1 4 5 PUBLISH k v = :1 | "
	)
	var (
		calm     checker
		session  = checker{target: Target{Consistency: "session"}}
		eventual = checker{target: Target{Consistency: "eventual"}}
		failover = checker{Facts: Facts{Delays: span(0, 20000), LostLinks: span(0, 20000)}}
		cutOff   = checker{Facts: Facts{CutOffs: span(10, 20000), Masters: []Reign{{Span: Span{From: at(50)}, LeftBehind: span(10, 20000)}}}}
		alone    = checker{Facts: Facts{CutOffs: span(10, 20000), Masters: []Reign{{Span: Span{From: at(50)}}}}}
		strong   = checker{Facts: cutOff.Facts, target: Target{Consistency: "strong"}}
		loss     = checker{Facts: Facts{Losses: []Loss{{Span: span(200, 300)[0], Since: at(50)}}}}
		fullDisk = checker{Facts: Facts{FullDisks: span(50, 150)}}
		crashed  = checker{Facts: Facts{FullDisks: span(50, 150), LoneFullDisks: span(50, 150), LoneCrashes: loss.Losses}}
		silent   = checker{Facts: Facts{SilentMasters: span(500, 5000)}, target: session.target}
		moved    = checker{Facts: Facts{Moves: span(1, 1)}}
		reloaded = checker{Facts: Facts{Masters: []Reign{{Span: Span{From: at(50)}, Loaded: at(40)}}}}
		standby  = checker{Facts: Facts{Standby: Spans{{From: at(50), Endpoint: "b"}}}}
	)
	for _, tt := range []struct {
		name          string
		checker       checker
		history, want string
	}{
		{"concurrent writes", calm, "a1 0 5 SET k u = +OK | b1 1 6 SET k v = +OK | a1 7 8 GET k = u", ""},
		{"reordered pipeline", calm, "a1 0 5 SET k u = +OK | a1 1 6 SET k v = +OK | a1 7 8 GET k = u", noOrder},
		{"read sees a response to the write behind it", eventual, "a1 0 50 GET k = v | a1 1 51 SET l u = +OK | b1 5 6 GET l = u | b1 7 8 SET k v = +OK", noOrder},
		{"read sees the write behind it", eventual, "a1 0 5 GET k = v | a1 1 6 SET k v = +OK", noOrder},
		{"another request's reply", failover, "a1 0 1 SET k u = :1", noOrder},
		{"write executed twice", failover, "a1 0 1 INCRBY k 3 = :6", noOrder},
		{"job taken twice", calm, "a1 0 5 BLPOP k 1 = [k u] | b1 1 2 RPUSH k u = :1 | b1 3 4 LPOP k = u", noOrder},
		{"job taken by a pop that was given up", calm, "a1 0 1 BLPOP k 1 | b1 2 3 RPUSH k u = :1 | b1 4 5 LRANGE k 0 -1 = []", ""},
		{"pop misses a job", session, "b1 60 61 RPUSH k u = :1 | a1 70 1070 BLPOP k 1 = nil", noOrder},
		{"pop misses a job behind a cut", checker{Facts: cutOff.Facts, target: session.target}, "b1 60 61 RPUSH k u = :1 | a1 9000 10000 BLPOP k 1 = nil", ""},
		{"pop misses its proxy's job behind a cut", checker{Facts: cutOff.Facts, target: session.target}, "a1 60 61 RPUSH k u = :1 | a2 9000 10000 BLPOP k 1 = nil", noOrder},
		{"fresh pop misses a job behind a cut", cutOff, "b1 60 61 RPUSH k u = :1 | a1 9000 10000 BLPOP k 1 = nil", noOrder},
		{"strong pop misses a job behind a cut", strong, "b1 60 61 RPUSH k u = :1 | a1 70 1070 BLPOP k 1 = nil", noOrder},
		{"pop ends early", failover, "a1 0 500 BLPOP k 1 = nil", "before its timeout"},

		{"stale fresh read", failover, overwritten + "b1 102 103 GET k = u", noOrder},
		{"session at another proxy", session, overwritten + "b1 102 103 GET k = u", ""},
		{"session beyond the lag", session, overwritten + "b1 3000 3001 GET k = u", noOrder},
		{"session while the master is silent", silent, overwritten + "b1 3000 3001 GET k = u", ""},
		{"own write while the master is silent", silent, overwritten + "a2 3000 3001 GET k = u", noOrder},
		{"session after the silence", silent, overwritten + "b1 6000 6001 GET k = u", noOrder},
		{"session at the same proxy", session, overwritten + "a2 102 103 GET k = u", noOrder},
		{"session goes back", session, overwritten + "b1 102 103 GET k = v | b2 104 105 GET k = u", noOrder},
		{"eventual within the lag", eventual, overwritten + "a1 900 901 GET k = u", ""},
		{"eventual beyond the lag", eventual, overwritten + "a1 1200 1201 GET k = u", noOrder},
		{"just cut off", cutOff, overwritten + "b1 4000 4001 GET k = u", ""},
		{"cut off without the master", alone, overwritten + "b1 4000 4001 GET k = u", noOrder},
		{"long cut off", cutOff, overwritten + "b1 6000 6001 GET k = u", noOrder},
		{"strong and cut off", strong, overwritten + "b1 4000 4001 GET k = u", noOrder},
		{"standby", standby, overwritten + "b1 900 901 GET k = u | b1 902 903 SET k w = -READONLY", ""},
		{"primary refuses", standby, "a1 902 903 SET k w = -READONLY", noCause},

		{"expiry", calm, "a1 0 1 SET k u PX 100 = +OK | a1 50 51 GET k = u | a1 150 151 SET k v NX = +OK", ""},
		{"early expiry", calm, "a1 0 1 SET k u PX 100 = +OK | a1 50 51 GET k = nil", noOrder},
		{"late expiry", calm, "a1 0 1 SET k u PX 100 = +OK | a1 200 201 GET k = u", noOrder},
		{"eviction", checker{evicts: true}, "a1 0 1 SET k u PX 100 = +OK | a1 2 3 GET k = nil", ""},
		{"evicted key returns", checker{evicts: true}, "a1 0 1 SET k u PX 100 = +OK | a1 2 3 GET k = nil | a1 4 5 GET k = u", noOrder},

		{"late write", calm, "a1 0 1 SET k u | b1 2 3 GET k = nil | b1 4 5 SET k v = +OK | b1 6 7 GET k = u", ""},
		{"late write of a former holder", moved, "x1 0 1 SET k u | y1 2 3 GET k = nil | y1 4 5 SET k v = +OK | y1 6 7 GET k = u", noOrder},
		{"timely write of a former holder", moved, "x1 0 1 SET k u | y1 2 3 GET k = u", ""},
		{"announced loss", loss, overwritten + "a1 400 401 GET k = u", ""},
		{"loss of an old write", loss, overwritten + "a1 400 401 GET k = nil", noOrder},
		{"loss after the announced one", loss, overwritten + "a1 400 401 GET k = v | a1 402 403 GET k = u", noOrder},
		{"shown write is undone", fullDisk, unwritten + "a1 400 401 GET k = u", noOrder},
		{"lone crash undoes a shown write", crashed, unwritten + "a1 400 401 GET k = u", ""},
		{"lone crash undoes an earlier write", crashed, unwritten + "a1 400 401 GET k = nil", noOrder},
		{"lone crash undoes an acknowledged write", crashed, overwritten + "a1 400 401 GET k = u", noOrder},
		{"lone crash undoes a write whose reply is late", crashed, unwritten + "a1 190 210 SET k w = +OK | a1 400 401 GET k = u", noOrder},
		{"write after a lone crash", crashed, unwritten + "a1 190 310 SET k w GET = u", ""},
		{"unknown at a full disk", fullDisk, "a1 100 101 SET k u = -UNKNOWN", noCause},
		{"unknown at a lone master's full disk", crashed, "a1 100 101 SET k u = -UNKNOWN", ""},
		{"lone crash forgets a new script", crashed, "a1 100 101 SCRIPT LOAD s | a1 400 401 EVALSHA s 1 k v = -NOSCRIPT", ""},
		{"lone crash forgets an older script", crashed, "a1 0 1 SCRIPT LOAD s | a1 400 401 EVALSHA s 1 k v = -NOSCRIPT", noCause},
		{"script is missing before a lone crash", crashed, "a1 100 101 SCRIPT LOAD s | a1 110 111 EVALSHA s 1 k v = -NOSCRIPT", noCause},
		{"full disk forgets a script", fullDisk, "a1 100 101 SCRIPT LOAD s | a1 400 401 EVALSHA s 1 k v = -NOSCRIPT", noCause},
		{"lone crash after the disk has recovered", crashed, unwritten + "a1 160 161 SET k w = +OK | a1 400 401 GET k = v", noOrder},

		{"error without a fault", calm, "a1 0 15000 SET k u = -UNAVAILABLE", noCause},
		{"error before hold-timeout", failover, "a1 0 900 SET k u = -UNKNOWN", noCause},
		{"unknown and applied", failover, "a1 0 15000 SET k u = -UNKNOWN | a1 15001 15002 GET k = u", ""},
		{"unavailable and applied", failover, "a1 0 15000 SET k u = -UNAVAILABLE | a1 15001 15002 GET k = u", noOrder},
		{"large reply lost", failover, "a1 0 1 SET k u*9999 = +OK | a1 2 3 GETDEL k = -APPLIED | a1 4 5 GET k = nil", ""},
		{"small reply lost", failover, "a1 0 1 SET k u = +OK | a1 2 3 GETDEL k = -APPLIED", noCause},
		{"disconnected by a failover", failover, "a1 0 1 EOF", noCause},
		{"disconnected after a login without a master", failover, "a1 0 15000 AUTH p = -UNAVAILABLE | a1 15000 15000 EOF", ""},
		{"left open after a login without a master", failover, "a1 0 15000 AUTH p = -UNAVAILABLE | a1 15000 35000 TIMEOUT", noCause},
		{"disconnected after a write without a master", failover, "a1 0 15000 SET k u = -UNAVAILABLE | a1 15000 15000 EOF", noCause},
		{"timeout in a failover", failover, "a1 0 900 TIMEOUT", ""},
		{"timeout after the recovery", failover, "a1 9000 29000 TIMEOUT", noCause},
		{"late pop", calm, "a1 0 3000 BLPOP k 1 = nil", "late"},
		{"pop that arrived late", failover, "a1 9000 24000 BLPOP k 5 = nil", ""},
		{"NOACKS without a lease", checker{Facts: failover.Facts, target: Target{Unconfirmed: true}}, "a1 0 10000 SET k u = -NOACKS", ""},
		{"early NOACKS", failover, "a1 0 900 SET k u = -NOACKS", noCause},
		{"suspected after one failover", reloaded, "a1 0 90 SET k u = -NOTAPPLIED", noCause},
		{"slow read suspected after one death", checker{Facts: Facts{Masters: reloaded.Masters, Downtimes: span(1, 50)}}, "a1 0 90 LRANGE k 0 -1 = -NOTAPPLIED", noCause},
		{"slow read suspected after two deaths", checker{Facts: Facts{Masters: reloaded.Masters, Downtimes: append(span(1, 50), span(2, 50)...)}}, "a1 0 90 LRANGE k 0 -1 = -NOTAPPLIED", ""},
		{"slow read suspected after two deaths of replicas", checker{Facts: Facts{Downtimes: append(span(1, 50), span(2, 50)...)}}, "a1 0 90 LRANGE k 0 -1 = -NOTAPPLIED", noCause},
		{"slow read suspected long after a death", checker{Facts: Facts{Masters: reloaded.Masters, Downtimes: append(span(-900, 50), span(2, 50)...)}}, "a1 0 90 LRANGE k 0 -1 = -NOTAPPLIED", noCause},
		{"unknown to a restarted master", reloaded, "a1 0 90 SET k u = -UNKNOWN", noCause},
		{"unknown after omitted messages", reloaded, published + "a1 9 90 SET k u = -UNKNOWN", ""},
		{"subscriber of a restarted master", reloaded, published + "b1 60 60 EOF", ""},
		{"subscriber of any new master", cutOff, published + "b1 60 60 EOF", noCause},
		{"timeout without a fault", calm, "a1 0 900 TIMEOUT", noCause},

		{"abort without a cause", calm, watching + "a1 8 9 GET k; SET k u = nil", "aborted"},
		{"abort in a failover", failover, watching + "a1 8 9 GET k; SET k u = nil", "aborted"},
		{"abort without a proof", checker{Facts: failover.Facts, target: Target{ShortBacklog: true}}, watching + "a1 8 9 GET k; SET k u = nil", ""},
		{"no abort after a write that was undone", failover, watching + "b1 4 5 SET k v = +OK | b1 6 7 GETDEL k = v | a1 8 9 GET k; SET k u = [nil +OK]", "had changed"},
		{"abort after WATCH at a replaced master", cutOff, "b1 60 61 SET k v = +OK | " + watchingLate, ""},
		{"abort after a write that the replaced master has", cutOff, "b1 20 21 GETDEL k = nil | " + watchingLate, "aborted"},
		{"abort after a write", calm, watching + "b1 4 5 SET k v = +OK | a1 8 9 GET k; SET k u = nil", ""},
		{"no abort after a write", failover, watching + "b1 4 5 SET k v = +OK | a1 8 9 GET k; SET k u = [v +OK]", noOrder},

		{"messages", calm, published + "b1 6 6 MESSAGE u v | b1 7 7 DRAINED", ""},
		{"repeated message", failover, published + "b1 6 6 MESSAGE u u v", "again"},
		{"reordered messages", failover, published + "b1 6 6 MESSAGE v u", "after v"},
		{"gap", failover, published + "b1 6 6 MESSAGE v", "missed u"},
		{"missing end", failover, published + "b1 6 6 MESSAGE u | b1 7 7 DRAINED", "missed v"},
		{"late message of a former holder", moved, "b1 0 0 SUBSCRIBE k | x1 0 1 PUBLISH k u | y1 2 3 GET k = nil | y1 4 5 PUBLISH k v = :1 | b1 6 6 MESSAGE v u", "after v"},
		{"uncounted subscriber", calm, "b1 0 1 SUBSCRIBE k | a1 2 3 PUBLISH k u = :0 | b1 4 4 MESSAGE u", "did not count"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.checker.history = parseHistory(tt.history)
			err := errors.Join(tt.checker.check()...)
			if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}
