package backend

import (
	"math"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/clients/redact"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Timing needs one clock read per command: a command starts when the previous one ended, or when the batch
// began.

// timing measures commands. The engine lock guards it.
type timing struct {
	clock   int64 // last clock read, in ns since the node's start
	notable int64 // minimum duration in ns for a command to be recorded by the slow log or the latency monitor
	tracks  bool  // the latency-tracking setting is enabled
	turns   latency.Turns
	slowlog latency.Log

	fresh  protocol.Timing // the commands that are not in recent yet
	recent protocol.TimingWindow

	batchTime time.Duration // the constant batchTime, except in tests

	*engine.State
}

// configure applies the settings of the slow log, the latency monitor and latency-tracking.
func (t *timing) configure(cfg *conf.NodeConfig) {
	t.tracks = cfg.LatencyTracking
	t.notable = math.MaxInt64
	if cfg.SlowlogSlowerThan >= 0 {
		t.notable = int64(cfg.SlowlogSlowerThan)
	}
	if at := cfg.LatencyMonitorThreshold; at > 0 {
		t.notable = min(t.notable, int64(at))
	}
}

// setFacts caches the command's properties that are needed at each call.
func (h *handler) setFacts(c *command.Command) {
	h.shows = scopeOf(c)
	h.cmd, h.fast, h.unlogged = c, c.Has(command.Fast), c.Has(command.SkipSlowlog)
	h.observes, h.mayCheck = observers[c.Full], protocol.MayCheck(c.Full)
}

// elapsed updates t.clock and returns the nanoseconds since the given earlier value of t.clock.
func (t *timing) elapsed(from int64) (ns int64) {
	t.clock = t.Uptime()
	return t.clock - from
}

// countCall records a completed command that took ns nanoseconds.
func (t *timing) countCall(s *session, h *handler, args [][]byte, ns int64) {
	t.Counters.Commands++
	h.calls++
	h.nanos += ns
	h.ofKind.Add(ns)
	if t.tracks {
		h.times.Add(time.Duration(ns))
	}
	if h.mayCheck && s.isCheck(h.cmd, args) {
		return
	}
	t.fresh.Add(time.Duration(ns), h.cmd.Full)
	if ns >= t.notable {
		t.logSlowCall(s, h, args, ns)
	}
}

// commands returns the times of the recent commands. The node calls it at least once a second.
func (t *timing) commands(now time.Time) protocol.Timing {
	t.recent.Take(&t.fresh, now)
	return t.recent.Sum(protocol.StageCommand, now)
}

// logSlowCall passes a slow command to the slow log and the latency monitor.
func (t *timing) logSlowCall(s *session, h *handler, args [][]byte, ns int64) {
	event := "command"
	if h.fast {
		event = "fast-command"
	}
	t.NoteLatency(event, time.Duration(ns))
	if limit := t.Config().SlowlogSlowerThan; limit >= 0 && ns >= int64(limit) && !h.unlogged {
		t.noteSlow(s, h.cmd, args, time.Duration(ns))
	}
}

// noteSlow adds a request to the slow log.
func (t *timing) noteSlow(s *session, c *command.Command, args [][]byte, took time.Duration) {
	from, _ := s.sender()
	t.slowlog.Add(t.Config().SlowlogMaxLen, latency.Entry{
		At: t.Now / 1000, Took: took, Addr: from.Addr, Name: from.Name,
		Args: latency.Clip(len(args), func(i int) []byte { return redact.Word(c, args, i) }),
	})
}

var latencyRows = []row{
	{"latency|latest", func(s *session, x *commands.Ctx) { info.ReplyLatest(x, &s.node.Latency) }},
	{"latency|history", func(s *session, x *commands.Ctx) { info.ReplyHistory(x, &s.node.Latency) }},
	{"latency|reset", latencyReset},
	{"latency|graph", latencyGraph},
	{"latency|doctor", latencyDoctor},
	{"latency|histogram", latencyHistogram},
}

func latencyReset(s *session, x *commands.Ctx) {
	names := texts(x.Args[2:])
	if len(names) == 0 {
		names = s.node.Latency.Events()
	}
	forgotten := int64(0)
	for _, name := range names {
		if s.node.Latency.Forget(name) {
			forgotten++
		}
	}
	x.Int(forgotten)
}

func latencyGraph(s *session, x *commands.Ctx) {
	event := string(x.Args[2])
	series := s.node.Latency.Series(event)
	if series == nil {
		x.Err("ERR No samples available for event '" + event + "'")
		return
	}
	x.Out = appendText(x, series.Graph(event, s.node.Now/1000))
}

func latencyDoctor(s *session, x *commands.Ctx) {
	n := s.node
	text := n.Latency.Doctor(n.Now / 1000)
	switch {
	case text != "":
	case n.Config().LatencyMonitorThreshold == 0:
		text = "The latency monitor is off and has nothing to report. CONFIG SET latency-monitor-threshold <milliseconds> turns it on.\n"
	default:
		text = "No event has taken as long as latency-monitor-threshold.\n"
	}
	x.Out = appendText(x, text)
}

// latencyHistogram implements LATENCY HISTOGRAM. For the named commands, or for all commands, it
// reports how many calls took at most 1, 2, 4, … µs.
func latencyHistogram(s *session, x *commands.Ctx) {
	var shown []*handler
	add := func(h *handler) {
		if h.times.Len() > 0 {
			shown = append(shown, h)
		}
	}
	n := s.node
	if len(x.Args) == 2 {
		for i := range n.commands.handlers {
			add(&n.commands.handlers[i])
		}
	}
	for _, name := range x.Args[2:] {
		c := command.Named(string(name))
		if c == nil {
			continue
		}
		add(&n.commands.handlers[c.ID])
		for _, sub := range c.Subs {
			add(&n.commands.handlers[sub.ID])
		}
	}
	x.Map(len(shown))
	for _, h := range shown {
		x.BulkString(h.cmd.Full)
		info.ReplyHistogram(x, &h.times)
	}
}

// latencyLines returns the lines of INFO latencystats: the percentiles of
// latency-tracking-info-percentiles in µs.
func (n *Node) latencyLines() (out []string) {
	for i := range n.commands.handlers {
		if h := &n.commands.handlers[i]; h.times.Len() > 0 {
			out = append(out, "latency_percentiles_usec_"+h.cmd.Full+":"+h.times.Percentiles(n.Config().LatencyPercentiles...))
		}
	}
	return out
}

var slowlogRows = []row{
	{"slowlog|get", slowlogGet},
	{"slowlog|len", func(s *session, x *commands.Ctx) { x.Int(int64(s.node.timing.slowlog.Len())) }},
	{"slowlog|reset", func(s *session, x *commands.Ctx) { s.node.timing.slowlog.Clear(); x.OK() }},
}

func slowlogGet(s *session, x *commands.Ctx) {
	if len(x.Args) > 3 {
		x.Err(errUnknownSub("SLOWLOG", clip(x.Args[1])))
		return
	}
	info.ReplySlowlog(x, &s.node.timing.slowlog)
}
