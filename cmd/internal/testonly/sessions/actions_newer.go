package sessions

import "strings"

// exchange is a request and its reply, written as a Lua value. The reference, Redis 7.0, does not know most
// of these requests, so it runs a script that returns the reply instead.
type exchange struct{ request, reply string }

const okReply = "{ok='OK'}"

// exchanges lists sequences of the commands that came after Redis 7.2. KEY is a placeholder for a key that
// the session has not used yet. A write that is lost or repeated changes its own reply or a later one.
var exchanges = [][]exchange{
	{
		{"HSETEX KEY FNX PXAT 4000000000000 FIELDS 2 a 1 b 2", "1"},
		{"HPEXPIRETIME KEY FIELDS 2 a none", "{4000000000000,-2}"},
		{"HEXPIREAT KEY 4100000000 GT FIELDS 1 a", "{1}"},
		{"HINCRBYFLOAT KEY a 0.5", "'1.5'"},
		{"HEXPIRETIME KEY FIELDS 2 a b", "{4100000000,4000000000}"},
		{"HGETDEL KEY FIELDS 1 a", "{'1.5'}"},
		{"HSCAN KEY 0 NOVALUES", "{'0',{'b'}}"},
	}, {
		{"HSET KEY a 1 b 2", "2"},
		{"HEXPIRE KEY 100000 NX FIELDS 2 a b", "{1,1}"},
		{"HPERSIST KEY FIELDS 1 a", "{1}"},
		{"HGETEX KEY PXAT 1 FIELDS 1 b", "{'2'}"},
		{"HTTL KEY FIELDS 2 a b", "{-1,-2}"},
		{"HPEXPIRE KEY 0 FIELDS 1 a", "{2}"},
	}, {
		{"MSETEX 2 KEY a KEY:2 b NX EX 100000", "1"},
		{"SET KEY hello IFEQ a", okReply},
		{"DIGEST KEY", "'9555e8555c62dcfd'"},
		{"SET KEY:2 c IFNE c", okReply},
		{"DELEX KEY IFDEQ 9555e8555c62dcfd", "1"},
		{"DELIFEQ KEY:2 c", "1"},
	}, {
		{"INCREX KEY BYINT 5 EX 100000", "{5,5}"},
		{"INCREX KEY BYINT 5 SATURATE UBOUND 7", "{7,2}"},
		{"SET KEY:2 A", okReply},
		{"BITOP ONE KEY KEY KEY:2", "1"},
		{"GET KEY", "'v'"},
	}, {
		{"XADD KEY 1-1 f v", "'1-1'"},
		{"XDELEX KEY DELREF IDS 2 1-1 9-9", "{1,-1}"},
		{"XGROUP CREATE KEY g 0", okReply},
		{"XADD KEY ACKED MAXLEN 0 2-1 f v", "'2-1'"},
		{"XCLAIM KEY g c 0 2-1 FORCE JUSTID", "{'2-1'}"},
		{"XACKDEL KEY g IDS 1 2-1", "{1}"},
	},
}

// sequence is what remains to be sent of one list in exchanges.
type sequence struct {
	key  string
	rest []exchange
}

// newerData adds the next few requests of a sequence, so that events fall between its requests too.
func (g *generator) newerData() {
	s := g.sequences[g.db]
	if len(s.rest) == 0 {
		s = sequence{g.unique("#own:"), pick(g, exchanges...)}
	}
	n := 1 + g.IntN(len(s.rest))
	for _, e := range s.rest[:n] {
		g.send(subject, strings.ReplaceAll(e.request, "KEY", s.key)).older = []string{"EVAL", "return " + e.reply, "0"}
	}
	g.sequences[g.db] = sequence{s.key, s.rest[n:]}
	if g.blocked() {
		g.waiting.queue = true
	}
	g.cover("commands after Redis 7.2")
}
