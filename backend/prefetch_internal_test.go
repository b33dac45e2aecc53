package backend

import (
	"fmt"
	"testing"

	"holdfast/backend/resp"
)

// A pipeline over a large keyspace, or over a large hash, is prefetched without allocations. If
// prefetching does not help, the next batches do without it.
func TestPipelineIsPrefetched(t *testing.T) {
	const many = 20_000
	n := atRest(t)
	s := &session{node: n, proto: 2, authed: true}
	run := func(words ...string) {
		var args [][]byte
		for _, w := range words {
			args = append(args, []byte(w))
		}
		n.ctx.client.Out, n.ctx.client.Proto = n.ctx.client.Out[:0], s.proto
		n.exec(s, &n.ctx.client, args)
	}
	for i := range many {
		run("SET", fmt.Sprint("key", i), "v")
		run("HSET", "large", fmt.Sprint("field", i), "v")
	}
	run("RPUSH", "list", "a")
	var keys, fields, same []byte
	for i := range 100 {
		keys = resp.AppendCommand(keys, "GET", fmt.Sprint("key", i*7))
		fields = resp.AppendCommand(fields, "HGET", "large", fmt.Sprint("field", i*7))
		same = resp.AppendCommand(same, "RPUSH", "list", fmt.Sprint(i))
	}
	for name, in := range map[string][]byte{"keys": keys, "fields": fields} {
		took := 0
		if a := testing.AllocsPerRun(100, func() { took = n.prefetchRequests(s, in) }); a != 0 {
			t.Errorf("%s: %v allocations", name, a)
		}
		if took == 0 || took >= len(in) || s.noPrefetch != 0 {
			t.Errorf("%s: saw to %d of %d bytes, rests for %d batches; want %d commands at a time", name, took, len(in), s.noPrefetch, prefetchLimit)
		}
	}
	for batch := range prefetchPause + 1 {
		n.prefetchRequests(s, same)
		if s.noPrefetch != prefetchPause-batch {
			t.Fatalf("after %d batches about one list: rests for %d; want %d", batch+1, s.noPrefetch, prefetchPause-batch)
		}
	}
}
