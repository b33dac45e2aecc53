package commands

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/redistest"
)

// newerStringScript runs at the node, and at each newer Redis that has all of its commands.
const newerStringScript = `
	RPUSH l x => :1
	SET k a IFEQ '' => nil
	SET k a IFDEQ short => nil
	SET k a IFNE '' => OK
	SET k b IFNE a => nil
	SET k b IFEQ A GET => a
	SET k '' IFEQ x ifeq a GET => a
	DIGEST k => 2d06800538d394c2
	SET k b IFDNE 2d06800538d394c2 => nil
	SET k b IFDEQ 2D06800538D394C2 => OK
	SET k c IFDNE short => -ERR must be exactly 16 hexadecimal characters
	SET k c IFEQ b IFNE a => -ERR syntax error
	SET k c XX IFEQ b => -ERR syntax error
	SET k c IFEQ => -ERR syntax error
	GETEX k IFEQ b => -ERR syntax error
	SET l c IFNE b => ` + wrongType + `
	DIGEST l => ` + wrongType + `
	DIGEST none => nil
	DELEX k IFEQ => -ERR wrong number of arguments for 'delex' command
	DELEX k IF b => -ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE
	DELEX k IFDNE short => -ERR must be exactly 16 hexadecimal characters
	DELEX l IFNE b => -ERR Key should be of string type if conditions are specified
	DELEX k IFNE b => :0
	DELEX k IFDNE 2d06800538d394c2 => :1
	DELEX k IFNE b => :0
	MSETEX 0 a 1 => -ERR invalid numkeys value
	MSETEX 2 a 1 b => -ERR wrong number of key-value pairs
	MSETEX 1 a 1 GET => -ERR syntax error
	MSETEX 1 a 1 EX 0 => -ERR invalid expire time in 'msetex' command
	MSETEX 2 a 1 l 2 NX => :0
	MSETEX 2 l 1 a 2 XX => :0
	MSETEX 2 a 1 b 2 NX EXAT 9000000000 => :1
	MSETEX 2 a 3 b 4 XX KEEPTTL => :1
	MGET a b => [3 4]
	EXPIRETIME b => :9000000000
	INCREX n UBOUND 0 => [:0 :0]
	EXISTS n => :0
	INCREX n EXAT 9000000000 ENX => [:1 :1]
	INCREX n BYINT 9 UBOUND 5 PERSIST => [:1 :0]
	INCREX n BYINT 9 UBOUND 5 SATURATE EX 1 ENX => [:5 :4]
	EXPIRETIME n => :9000000000
	INCREX n BYINT 0 => [:5 :0]
	INCREX n BYINT 9223372036854775807 => [:5 :0]
	INCREX n BYINT 9223372036854775807 SATURATE => [:9223372036854775807 :9223372036854775802]
	INCREX n UBOUND -2 SATURATE => -ERR applied increment would overflow
	INCREX n BYINT -9223372036854775808 => [:-1 :-9223372036854775808]
	INCREX n BYINT -9223372036854775808 LBOUND -3 SATURATE => [:-3 :-2]
	INCREX n BYFLOAT 0.5 => [-2.5 0.5]
	INCREX n BYFLOAT -1 LBOUND -2.75 => [-2.5 0]
	INCREX n BYFLOAT -1 LBOUND -2.75 UBOUND inf SATURATE => [-2.75 -0.25]
	INCREX n BYFLOAT 1 LBOUND inf UBOUND inf SATURATE => -ERR applied increment would be Infinity
	INCREX n BYFLOAT 1 LBOUND inf => -ERR LBOUND can't be greater than UBOUND
	INCREX n BYFLOAT inf => -ERR BYFLOAT increment cannot be Infinity
	INCREX n BYFLOAT 1 UBOUND x => -ERR UBOUND is not a valid float
	INCREX n BYINT x NO => -ERR Increment is not an integer or out of range
	INCREX n BYINT 1 BYFLOAT 1 => -ERR syntax error
	INCREX n ENX => -ERR ENX flag requires an expiration
	INCREX n => -ERR value is not an integer or out of range
	INCREX l => ` + wrongType + `
	SET n inf => OK
	INCREX n BYFLOAT 1 => -ERR value cannot be Infinity
	BITOP diff r a => -ERR BITOP DIFF must be called with at least two source keys.
	BITOP ANDOR r l a => ` + wrongType + `
	BITOP ONE r a l => ` + wrongType + `
	BITCOUNT none -1 -2 NO => -ERR syntax error
	BITPOS none 1 0 1 NO => -ERR syntax error
	DELEX l => :1
`

func TestNewerStringCommands(t *testing.T) {
	r := newRig(t)
	r.script(newerStringScript)
	r.Proto = 3
	r.script(`
		INCREX f BYFLOAT 1.5 => [,1.5 ,1.5]
		SET f 1 IFDEQ short GET => -ERR must be exactly 16 hexadecimal characters
		DELIFEQ f 1.50 => :0
		DELIFEQ f 1.5 => :1
		DELIFEQ f '' => :0
		RPUSH l x => :1
		DELIFEQ l x => ` + wrongType)
}

func TestNewerStringCommandsAtRedis(t *testing.T) {
	for _, program := range redistest.Newer(t) {
		t.Run(program, func(t *testing.T) {
			conn, err := client.Dial(t.Context(), redistest.StartProgram(t, program).Addr, client.Options{Timeout: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			ask := func(request string) string {
				v, err := conn.Do(t.Context(), words(request)...)
				if err != nil {
					return "-" + err.Error()
				}
				return show(v)
			}
			if ask("COMMAND LIST FILTERBY PATTERN increx") == "[]" {
				t.Skip("this server lacks INCREX")
			}
			for line := range strings.Lines(strings.TrimSpace(newerStringScript)) {
				request, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
				if got := ask(request); got != want {
					t.Errorf("%s\n got %s\nwant %s", request, got, want)
				}
			}
			r := newRig(t)
			for size := 1; size < 10_000; size += size/2 + 1 { // XXH3 has a method for each range of sizes
				for _, request := range []string{"SET k " + strings.Repeat("x", size), "DIGEST k"} {
					if got, want := r.line(request), ask(request); got != want {
						t.Errorf("%d bytes: got %s, want %s", size, got, want)
					}
				}
			}
		})
	}
}

func TestNewerStringCommandsReplicateAsOldOnes(t *testing.T) {
	r := newRig(t)
	for _, tc := range []struct{ request, replicated, events string }{
		{"SET a 1 IFEQ 0", "", ""},
		{"SET a 1 IFNE 0", "SET a 1", "set a"},
		{"SET a 2 IFEQ 1 PXAT 1800000000000", "SET a 2 PXAT 1800000000000", "set a, expire a"},
		{"SET a 3 IFEQ 2 KEEPTTL", "SET a 3 KEEPTTL", "set a"},
		{"DELEX a", "DEL a", "del a"},
		{"DELEX a", "", ""},
		{"MSETEX 2 a 1 b 2 PX 5", "SET a 1 PXAT 1700000000005; SET b 2 PXAT 1700000000005", "expire a, set a, expire b, set b"},
		{"MSETEX 1 a 1 NX", "", ""},
		{"INCREX a EX 9 ENX", "SET a 2 KEEPTTL", "incrby a"},
		{"INCREX a BYFLOAT 1 PERSIST", "SET a 3", "incrbyfloat a, persist a"},
		{"INCREX a PX 9 ENX", "SET a 4 PXAT 1700000000009", "incrby a, expire a"},
		{"INCREX a UBOUND 4", "", ""},
		{"BITOP ONE c a", "SET c 4", "set c"},
		{"BITOP DIFF c a b", "BITOP OR c b; BITOP AND c c a; BITOP XOR c c a", "set c"},
		{"BITOP ONE c none", "DEL c", "del c"},
		{"BITOP DIFF c none none", "", ""},
		{"INCREX a PXAT 1", "DEL a", "del a"},
		{"INCREX a PXAT 1", "", ""},
		{"DELIFEQ b 2", "DEL b", "del b"},
	} {
		r.line(tc.request)
		if got, events := r.propagated(), strings.Join(r.events, ", "); got != tc.replicated || events != tc.events {
			t.Errorf("%s is replicated as %q with events %q, want %q and %q", tc.request, got, events, tc.replicated, tc.events)
		}
	}
}

// The newer BITOP operators follow their definitions bit by bit, and give the same result at a replica,
// also if keys repeat, are missing, or are both source and destination.
func TestNewerBitOperators(t *testing.T) {
	master, replica := newRig(t), newRig(t)
	for name, rule := range map[string]func(first, others byte) bool{
		"DIFF":  func(first, others byte) bool { return first == 1 && others == 0 },
		"DIFF1": func(first, others byte) bool { return first == 0 && others > 0 },
		"ANDOR": func(first, others byte) bool { return first == 1 && others > 0 },
		"ONE":   func(first, others byte) bool { return first+others == 1 },
	} {
		random := rand.New(rand.NewPCG(1, 2))
		for range 200 {
			values := map[string]string{"a": "\xf0", "b": "\xcc\x3c\x01", "c": "\xaa\x0f", "d": ""}
			for _, r := range []*rig{master, replica} {
				r.do("MSET", "a", values["a"], "b", values["b"], "c", values["c"], "d", values["d"])
				r.do("DEL", "e")
			}
			keys := make([]string, 3+random.IntN(3))
			for i := range keys {
				keys[i] = string(rune('a' + random.IntN(5)))
			}
			var want []byte
			for _, key := range keys[1:] {
				want = zeroPadded(want, len(values[key]))
			}
			for bit := range int64(8 * len(want)) {
				var others byte
				for _, key := range keys[2:] {
					others += bitAt([]byte(values[key]), bit)
				}
				if rule(bitAt([]byte(values[keys[1]]), bit), others) {
					want[bit/8] |= 0x80 >> (bit % 8)
				}
			}
			master.do(slices.Concat([]string{"BITOP", name}, keys)...)
			master.Effects().Each(func(args [][]byte) {
				replica.Begin(args)
				replica.rows[strings.ToLower(string(args[0]))](&replica.Ctx)
			})
			for role, r := range map[string]*rig{"master": master, "replica": replica} {
				if got := parse(t, r.do("GET", keys[0])); got.Text != string(want) || got.Null != (len(want) == 0) {
					t.Fatalf("BITOP %s %v at the %s: got %q, want %q", name, keys, role, got.Text, want)
				}
			}
		}
	}
}
