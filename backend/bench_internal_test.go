package backend

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

// BenchmarkCommand measures the cost of a request without the network: parsing, the gate, the
// command, its unit in the stream, and the reply.
func BenchmarkCommand(b *testing.B) {
	for _, c := range []struct{ name, before, line string }{
		{"PING", "", "PING"},
		{"SET", "", "SET key:000000000001 xxx"},
		{"SET-EX", "", "SET key:000000000001 xxx EX 3600"},
		{"GET", "SET key:000000000001 xxx", "GET key:000000000001"},
		{"INCR", "", "INCR counter:000000000001"},
		{"LPUSH", "", "LPUSH mylist xxx"},
		{"RPUSH", "", "RPUSH mylist xxx"},
		{"LPOP", "RPUSH mylist xxx", "LPOP mylist"},
		{"RPOP", "LPUSH mylist xxx", "RPOP mylist"},
		{"SADD", "", "SADD myset element:000000000001"},
		{"SPOP", "", "SPOP myset"},
		{"HSET", "", "HSET myhash element:000000000001 xxx"},
		{"ZADD", "", "ZADD myzset 0 element:000000000001"},
	} {
		b.Run(c.name, func(b *testing.B) { benchmarkCommand(b, c.before, c.line) })
	}
}

func benchmarkCommand(b *testing.B, before, line string) {
	c := newBenchClient(b)
	if before != "" {
		in := pipelined(words(before))
		for range b.N/16 + 1 {
			c.run(in)
		}
	}
	c.benchmark(pipelined(words(line)))
}

// benchClient is a client without a network.
type benchClient struct {
	b *testing.B
	n *Node
	s *session
}

func newBenchClient(b *testing.B) *benchClient {
	n := atRest(b)
	return &benchClient{b, n, &session{node: n, proto: 2, authed: true}}
}

// run executes requests that arrive together, and returns the replies.
func (c *benchClient) run(in []byte) []byte {
	n, s, x := c.n, c.s, &c.n.ctx.client
	x.Out, x.Proto = x.Out[:0], s.proto
	s.batch = batch{}
	for len(in) > 0 {
		args, size, err := s.parser.Next(in)
		if err != nil {
			c.b.Fatal(err)
		}
		in = in[size:]
		n.serve(s, x, args)
	}
	s.parser.Release(in)
	n.Unit.Publish()
	return x.Out
}

// benchmark measures requests. in has 16 of them.
func (c *benchClient) benchmark(in []byte) {
	c.b.ReportAllocs()
	c.b.ResetTimer()
	for i := 0; i < c.b.N; i += 16 {
		if out := c.run(in); out[0] == '-' {
			c.b.Fatalf("%s", out)
		}
	}
}

// pipelined returns the same request 16 times.
func pipelined(args [][]byte) (in []byte) {
	for range 16 {
		in = resp.AppendRequest(in, args)
	}
	return in
}

func words(line string) (args [][]byte) {
	for _, w := range strings.Fields(line) {
		args = append(args, []byte(w))
	}
	return args
}
