package engine

import (
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/scripts"
)

// publishers decides which requests messageOrder treats as publishing. They cannot be pipelined, and wait for
// the cluster bus, so as few as possible should count:
//
//  1. Code that the proxy knows counts if it names PUBLISH. So does a call with that word as an argument, since
//     some libraries pass their scripts the command.
//  2. Unknown code, such as every EVALSHA after the proxy's restart, counts only while there may be subscribers.
//  3. The proxy then asks the master for the script. Valkey has a command for that, and Redis does not.
type publishers struct {
	code        scripts.Publishers
	functions   standingQuery // for the libraries
	subscribers standingQuery // for the home shard's subscribers; fresh only if there were none
}

// include reports whether a request counts as publishing.
func (p *publishers) include(v *clusterView, cmd *command.Command, args [][]byte) bool {
	publishes, known := false, true
	switch cmd.Full {
	case "eval":
		publishes = scripts.NamesPublish(args[1])
	case "evalsha":
		publishes, known = p.code.Script(&v.loop.engine.scripts, args[1])
	case "fcall":
		if known = p.knowsFunctions(v); known {
			publishes, known = p.code.Function(args[1])
		}
	default:
		return cmd.Full == "publish"
	}
	if !known && p.mayHaveSubscribers(v) {
		if cmd.Full == "evalsha" {
			p.askForScript(v, slotOf(cmd, args), args[1])
		}
		return true
	}
	return publishes || slices.ContainsFunc(args[2:], func(arg []byte) bool { return is(arg, "publish") })
}

// knowsFunctions reports whether the list of functions is recent, and asks for the next one when that is due.
func (p *publishers) knowsFunctions(v *clusterView) bool {
	q, now := &p.functions, max(1, v.loop.engine.clock.coarse())
	if q.begin(now) {
		v.reachableShard().ownPool().master.pushOwn(resp.AppendCommand(nil, "FUNCTION", "LIST", "WITHCODE"), 1, func(reply []byte) {
			if list, _ := resp.Parse(reply); q.askedAt == now {
				p.code.SetLibraries(scripts.ParseLibraries(list))
				q.answeredAt, q.rests = now, isAuthError(list)
			}
		}, nil)
	}
	return q.isFresh(now)
}

// forgetFunctions is called when a client has changed the functions.
func (p *publishers) forgetFunctions() { p.functions = standingQuery{} }

// mayHaveSubscribers reports false if this proxy has no subscriber, and the home shard has just had none.
func (p *publishers) mayHaveSubscribers(v *clusterView) bool {
	if v.loop.engine.hubs.Load() > 0 {
		return true
	}
	q, now := &p.subscribers, max(1, v.loop.engine.clock.coarse())
	if v.home != nil && v.home.isReachable() && q.begin(now) {
		// A list of all channels could be huge, so compare their number with that of the marks' channels.
		var stats resp.Info
		home := v.home.ownPool().master
		home.pushOwn(resp.AppendCommand(nil, "INFO", "stats"), 1, func(reply []byte) {
			info, _ := resp.Parse(reply)
			stats = resp.ParseInfo(info.Text)
		}, nil)
		home.pushOwn(resp.AppendCommand(nil, "PUBSUB", "CHANNELS", cluster.MarkPrefix+"*"), 1, func(reply []byte) {
			if marks, _ := resp.Parse(reply); stats["pubsub_channels"] == itoa(len(marks.Elems)) && stats["pubsub_patterns"] == "0" {
				q.answeredAt, q.rests = now, false
			} else {
				q.answeredAt, q.rests = 0, true
			}
		}, nil)
	}
	return !q.isFresh(now)
}

// askForScript applies rule 3, once for each script. slot is a result of slotOf.
func (p *publishers) askForScript(v *clusterView, slot int, name []byte) {
	if d, _ := scripts.ParseDigest(name); slot >= 0 && p.code.FirstMiss(d) {
		v.ownerOrAny(slot).ownPool().master.pushOwn(resp.AppendCommand(nil, "SCRIPT", "SHOW", string(name)), 1, func(reply []byte) {
			if text, _ := resp.Parse(reply); reply[0] == '$' {
				p.code.SetScript(d, []byte(text.Text))
			}
		}, nil)
	}
}

// standingQuery times a request that the proxy repeats while it needs the answer, which other proxies may change.
type standingQuery struct {
	askedAt, answeredAt uint64 // when the latest request, and the latest answered one, were sent; 0 for never
	rests               bool   // the answer is unlikely to change, so the next request is due only after askAgainAfter
}

// repeatQueryAfter is how often a standingQuery is sent. Its answer is trusted for twice as long.
const repeatQueryAfter = uint64(time.Second / time.Millisecond)

// begin reports whether the request is due. If so, the caller must send it.
func (q *standingQuery) begin(now uint64) bool {
	if age := now - q.askedAt; q.askedAt != 0 && (age < repeatQueryAfter || q.rests && age < askAgainAfter) {
		return false
	}
	q.askedAt = now
	return true
}

func (q *standingQuery) isFresh(now uint64) bool {
	return q.answeredAt != 0 && now-q.answeredAt < 2*repeatQueryAfter
}
