package compat

import (
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	differCommands = flag.Int("differ.commands", 40_000, "random commands that the node and redis-server are compared on")
	differSeed     = flag.Uint64("differ.seed", 1, "seed of the random commands")
	differTarget   = flag.String("differ.target", "", "compare this server (host:port) in place of a node")
)

// mostUnequal is the share of replies that may differ from the reference's,
// those in the table of known differences included.
const mostUnequal = 0.0005

// TestAnswersAsRedis sends the same random commands, built from the reference's
// own COMMAND DOCS, to a redis-server and to a node, and compares every reply
// and, after each round, the whole data set by its digest.
func TestAnswersAsRedis(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	redistest.Path(t)
	target := *differTarget
	if target == "" {
		target = startComparedNode(t)
	}
	newDiffer(t, target).run(*differCommands)
}

// TestAnswersAsRedisThroughAProxy does the same with a proxy before the node: what
// it answers itself, routes or queues has to read like the server's own reply.
func TestAnswersAsRedisThroughAProxy(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	redistest.Path(t)
	newDiffer(t, startComparedProxy(t)).run(*differCommands)
}

func startComparedProxy(t *testing.T) string {
	return harness.StartServer(t, exec.Command(harness.Program(), "proxy", "--master", startComparedNode(t), "--admin", ""))
}

func startComparedNode(t *testing.T) string {
	return harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--hz", "500", "--managed", "no", "--enable-debug-command", "yes"))
}

func (d *differ) run(commands int) {
	for d.compared < commands {
		d.round()
	}
	d.report()
}

// differ compares two servers.
type differ struct {
	t               *testing.T
	reference, node *rawConn
	gen             *generator
	cluster         bool // the compared server is a proxy in front of a cluster
	newer           bool // the reference is Redis 8, not 7.0
	permitted       []difference
	mostUnequal     float64
	seed            []string // the requests that fill both servers before each round
	focus           []string // the groups of commands that some rounds are limited to

	rounds, compared int
	known            map[*difference]int
	unknown          map[string][]string // by kind
}

const (
	roundLength = 400
	window      = 40 // requests on their way; a difference ends the round after them
)

func newDiffer(t *testing.T, target string) *differ {
	return newDifferBeside(t, startReference(t, redistest.Path(t)), target)
}

func startReference(t *testing.T, program string) string {
	return redistest.StartProgram(t, program, "--hz", "500", "--enable-debug-command", "yes", "--loglevel", "warning").Addr
}

func newDifferBeside(t *testing.T, reference, target string) *differ {
	d := &differ{t: t, known: map[*difference]int{}, unknown: map[string][]string{}}
	d.permitted, d.mostUnequal, d.seed = knownDifferences, mostUnequal, seedLines
	d.reference = dialRaw(t, reference)
	d.node = dialRaw(t, target)
	var grammars []grammar
	for _, g := range supportedGrammars(d.reference) {
		if isCompared(g.full) {
			grammars = append(grammars, g)
		}
	}
	d.gen = newGenerator(*differSeed, grammars)
	return d
}

// round gives both servers the same data and runs commands until the first difference, after
// which comparisons are meaningless.
func (d *differ) round() {
	proto := []string{"2", "3"}[d.rounds%2]
	d.rounds++
	d.gen.focusOn(d.focus)
	var seed [][]string
	for _, line := range d.seed {
		seed = append(seed, d.adapt(strings.Split(line, " ")))
	}
	for _, w := range []*rawConn{d.reference, d.node} {
		w.ask("RESET")
		w.ask("HELLO", proto)
		w.ask("FLUSHALL")
		w.ask("FUNCTION", "FLUSH")
		w.ask("SCRIPT", "FLUSH")
		for i, reply := range w.pipeline(seed) {
			if reply[0] == '-' {
				d.t.Fatalf("%s: %q: %s", w.addr, seed[i], reply)
			}
		}
	}
	for range roundLength / window {
		if d.batch() > 0 {
			return
		}
	}
	if d.cluster {
		d.compareValues()
	} else if d.newer {
		d.compareContents()
	} else if d.reference.ask("DEBUG", "DIGEST").Text != d.node.ask("DEBUG", "DIGEST").Text {
		d.compareData()
	}
}

// compareData finds the keys by which the data sets differ. That is one more
// difference, whatever the number of keys.
func (d *differ) compareData() {
	var unknown []string
	known := knownDifference(digestOfGone, nil, nil) // unless a key says otherwise
	for i := range 16 {
		db := strconv.Itoa(i)
		d.reference.ask("SELECT", db)
		d.node.ask("SELECT", db)
		keys := append(d.reference.ask("KEYS", "*").Strings(), d.node.ask("KEYS", "*").Strings()...)
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			want, got := d.reference.ask("DEBUG", "DIGEST-VALUE", key), d.node.ask("DEBUG", "DIGEST-VALUE", key)
			kind := d.reference.ask("TYPE", key).Text
			until := near(d.reference.ask("EXPIRETIME", key), d.node.ask("EXPIRETIME", key))
			scores := []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}
			switch {
			case slices.Equal(want.Strings(), got.Strings()) && until:
			case kind == "stream":
				known = knownDifference(digestOfStreams, nil, nil)
			case kind == "zset" && sameNumbers(d.reference.ask(scores...), d.node.ask(scores...)):
				known = knownDifference(digestOfScores, nil, nil)
			default:
				unknown = append(unknown, fmt.Sprintf("%s %q of database %s", kind, key, db))
			}
		}
	}
	if len(unknown) > 0 {
		d.unknown["data"] = append(d.unknown["data"], fmt.Sprintf("round %d: all replies were equal, the data is not: %s", d.rounds, strings.Join(unknown, ", ")))
		return
	}
	d.known[known]++
}

// batch compares one window of commands and returns how many differences end the round.
func (d *differ) batch() (differ int) {
	var names []string
	var requests [][]string
	for len(requests) < window {
		name, words := d.gen.request()
		if words = d.adapt(words); words != nil && (d.newer || !changedAfter72(name, words)) {
			names, requests = append(names, name), append(requests, words)
		}
	}
	want, got := d.reference.pipeline(requests), d.node.pipeline(requests)
	for i := 0; i < len(requests) && differ == 0; i++ {
		d.compared++
		if equal(names[i], requests[i], want[i], got[i]) {
			continue
		}
		if k := findDifference(d.permitted, names[i], want[i], got[i]); k != nil {
			d.known[k]++
			if k.command != "dbsize" { // depends on timing, which must not decide where a round ends
				differ++
			}
			continue
		}
		differ++
		kind := names[i] + string(got[i][:min(len(got[i]), 16)])
		d.unknown[kind] = append(d.unknown[kind], fmt.Sprintf("%q in RESP%d\n  redis-server: %q\n  here:         %q", requests[i], 3-d.rounds%2, clipped(want[i]), clipped(got[i])))
	}
	return differ
}

func clipped(b []byte) []byte { return b[:min(len(b), 300)] }

func (d *differ) report() {
	known := 0
	for _, k := range slices.SortedFunc(maps.Keys(d.known), func(a, b *difference) int { return strings.Compare(a.command, b.command) }) {
		d.t.Logf("known difference, %d times: %s %s", d.known[k], k.command, k.reason)
		known += d.known[k]
	}
	unequal := known
	for _, all := range d.unknown {
		unequal += len(all)
	}
	d.t.Logf("%d commands in %d rounds, %d replies differ: %.4f %% are equal", d.compared, d.rounds, unequal, 100-100*float64(unequal)/float64(d.compared))
	for _, kind := range slices.Sorted(maps.Keys(d.unknown)) {
		d.t.Errorf("%d times %s", len(d.unknown[kind]), d.unknown[kind][0])
	}
	if float64(unequal) > d.mostUnequal*float64(d.compared) {
		d.t.Errorf("more than %.2f %% of the replies differ", 100*d.mostUnequal)
	}
}

// rawConn is a testkit.Raw with the helpers of this package.
type rawConn struct {
	*testkit.Raw
	t    *testing.T
	addr string
}

func dialRaw(t *testing.T, addr string) *rawConn {
	t.Helper()
	return &rawConn{testkit.DialRaw(t, addr), t, addr}
}

func (w *rawConn) ask(words ...string) resp.Value {
	w.t.Helper()
	v, err := resp.Parse([]byte(w.Do(words...)))
	if err != nil {
		w.t.Fatalf("%s: %q: %v", w.addr, words, err)
	}
	return v
}

// pipeline is Pipeline for replies that are parsed afterwards.
func (w *rawConn) pipeline(requests [][]string) (replies [][]byte) {
	w.t.Helper()
	for _, reply := range w.Pipeline(requests) {
		replies = append(replies, []byte(reply))
	}
	return replies
}
