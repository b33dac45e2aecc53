package aggregate

import (
	"maps"
	"slices"

	"holdfast/backend/resp"
)

// The proxy's LATENCY replies include the events of all nodes, because any node can delay clients. Its
// histograms include all calls on the master, and only reads on replicas.

// latencyEvent is one row of LATENCY LATEST: the Unix time of the latest spike, its duration in ms,
// and the longest duration so far in ms.
type latencyEvent struct{ at, ms, worst int64 }

// LatencyLatest merges replies to LATENCY LATEST.
func LatencyLatest(replies []Reply) []byte {
	all := latestEvents(replies)
	b := resp.AppendArray(nil, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		e := all[name]
		b = resp.AppendBulkString(resp.AppendArray(b, 4), name)
		b = resp.AppendInt(resp.AppendInt(resp.AppendInt(b, e.at), e.ms), e.worst)
	}
	return b
}

// latestEvents merges the nodes' LATENCY LATEST rows. For each event name it returns the most recent
// sample and the highest latency on any node.
func latestEvents(answers []Reply) map[string]latencyEvent {
	all := map[string]latencyEvent{}
	for _, a := range answers {
		for _, v := range a.Elems {
			if len(v.Elems) < 4 {
				continue
			}
			name, e := v.Elems[0].Text, latencyEvent{v.Elems[1].Int, v.Elems[2].Int, v.Elems[3].Int}
			was := all[name]
			switch {
			case e.at < was.at:
				e.at, e.ms = was.at, was.ms
			case e.at == was.at:
				e.ms = max(e.ms, was.ms)
			}
			e.worst = max(e.worst, was.worst)
			all[name] = e
		}
	}
	return all
}

// samplesShown is the number of samples that Redis keeps per event type (latency.h).
const samplesShown = 160

// LatencyHistory merges replies to LATENCY HISTORY, keeping the longest event of each second.
func LatencyHistory(replies []Reply) []byte {
	longest := map[int64]int64{}
	for _, a := range replies {
		for _, v := range a.Elems {
			if len(v.Elems) == 2 {
				at := v.Elems[0].Int
				longest[at] = max(longest[at], v.Elems[1].Int)
			}
		}
	}
	seconds := slices.Sorted(maps.Keys(longest))
	seconds = seconds[max(0, len(seconds)-samplesShown):]
	b := resp.AppendArray(nil, len(seconds))
	for _, at := range seconds {
		b = resp.AppendInt(resp.AppendInt(resp.AppendArray(b, 2), at), longest[at])
	}
	return b
}

// LatencyReset merges replies to LATENCY RESET by taking the highest count.
func LatencyReset(replies []Reply) []byte {
	most := int64(0)
	for _, a := range replies {
		most = max(most, a.Int)
	}
	return resp.AppendInt(nil, most)
}

// histogram maps a latency in µs to the number of calls that took at most that long.
type histogram map[int64]int64

// LatencyHistogram merges replies to LATENCY HISTOGRAM, and encodes the result in RESP version proto.
func LatencyHistogram(replies []Reply, proto int) []byte {
	all := histograms(replies)
	b := resp.AppendMap(nil, proto, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		h, bounds := all[name], slices.Sorted(maps.Keys(all[name]))
		b = resp.AppendBulkString(b, name)
		b = resp.AppendBulkString(resp.AppendMap(b, proto, 2), "calls")
		b = resp.AppendInt(b, h[bounds[len(bounds)-1]])
		b = resp.AppendMap(resp.AppendBulkString(b, "histogram_usec"), proto, len(bounds))
		for _, usec := range bounds {
			b = resp.AppendInt(resp.AppendInt(b, usec), h[usec])
		}
	}
	return b
}

// histograms sums the nodes' LATENCY HISTOGRAM replies per command. From replicas, only read
// commands are counted.
func histograms(answers []Reply) map[string]histogram {
	all := map[string]histogram{}
	for _, a := range answers {
		for name, v := range a.Pairs() {
			if a.Replica && !isServedByReplicas(name) {
				continue
			}
			if h := parseHistogram(v); len(h) > 0 {
				all[name] = all[name].plus(h)
			}
		}
	}
	return all
}

func parseHistogram(v resp.Value) histogram {
	h, steps := histogram{}, v.Pairs()["histogram_usec"].Elems
	for i := 0; i+1 < len(steps); i += 2 {
		h[steps[i].Int] = steps[i+1].Int
	}
	return h
}

// plus adds two cumulative histograms, either of which may omit empty buckets.
func (h histogram) plus(other histogram) histogram {
	sum := histogram{}
	for _, a := range []histogram{h, other} {
		for usec := range a {
			sum[usec] = h.within(usec) + other.within(usec)
		}
	}
	return sum
}

// within returns the number of calls that took at most usec µs.
func (h histogram) within(usec int64) (calls int64) {
	for bound, n := range h {
		if bound <= usec {
			calls = max(calls, n)
		}
	}
	return calls
}
