package info

import (
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/store/types"
)

// ReplyLatest answers LATENCY LATEST with the newest sample of each kind of event, and the worst.
func ReplyLatest(x *commands.Ctx, m *latency.Monitor) {
	events := m.Events()
	x.Array(len(events))
	for _, event := range events {
		series := m.Series(event)
		x.Array(4)
		x.BulkString(event)
		x.Int(series.Last().At)
		x.Int(series.Last().Ms)
		x.Int(series.Worst)
	}
}

// ReplyHistory answers LATENCY HISTORY event.
func ReplyHistory(x *commands.Ctx, m *latency.Monitor) {
	series := m.Series(string(x.Args[2]))
	if series == nil {
		x.Array(0)
		return
	}
	x.Array(len(series.Samples))
	for _, v := range series.Samples {
		x.Array(2)
		x.Int(v.At)
		x.Int(v.Ms)
	}
}

// ReplyHistogram writes the histogram of one command for LATENCY HISTOGRAM: how many calls there
// were, and how many of them took at most 1, 2, 4, … µs.
func ReplyHistogram(x *commands.Ctx, t *latency.Times) {
	x.Map(2)
	x.BulkString("calls")
	x.Int(t.Len())
	x.BulkString("histogram_usec")
	steps := t.Steps()
	x.Map(len(steps))
	for _, step := range steps {
		x.Int(step.Usec)
		x.Int(step.Calls)
	}
}

// ReplySlowlog answers SLOWLOG GET [count] with the newest entries first: 10 by default, all of them
// with -1. The caller has checked the number of words.
func ReplySlowlog(x *commands.Ctx, l *latency.Log) {
	count := int64(10)
	if len(x.Args) == 3 {
		v, ok := types.ParseInt(x.Args[2])
		if !ok || v < -1 {
			x.Err("ERR count should be greater than or equal to -1")
			return
		}
		count = v
	}
	if count < 0 || count > int64(l.Len()) {
		count = int64(l.Len())
	}
	x.Array(int(count))
	for i := range int(count) {
		replyEntry(x, l.Newest(i))
	}
}

func replyEntry(x *commands.Ctx, e *latency.Entry) {
	x.Array(6)
	x.Int(e.ID)
	x.Int(e.At)
	x.Int(e.Took.Microseconds())
	x.Array(len(e.Args))
	for _, a := range e.Args {
		x.BulkString(a)
	}
	x.BulkString(e.Addr)
	x.BulkString(e.Name)
}
