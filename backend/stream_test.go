package backend_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// entryReply returns the reply to a read of one stream that has one entry.
func entryReply(key, id, field, value string) string {
	bulk := func(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }
	return "*1\r\n*2\r\n" + bulk(key) + "*1\r\n*2\r\n" + bulk(id) + "*2\r\n" + bulk(field) + bulk(value)
}

// All readers get a new entry. Of the consumers of a group, each gets another entry, in the order
// in which they began to wait.
func TestReadersOfAStreamAreServed(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, p *process) {
		p.must("XADD s 1-1 f old")
		p.must("XGROUP CREATE s g $")
		var readers, consumers []*wire
		for i := range 3 {
			r, c := p.wire(), p.wire()
			r.command("XREAD BLOCK 0 STREAMS none s 0 $")
			p.blocked(2*i + 1)
			c.command(fmt.Sprintf("XREADGROUP GROUP g c%d COUNT 1 BLOCK 0 STREAMS s >", i))
			p.blocked(2*i + 2)
			readers, consumers = append(readers, r), append(consumers, c)
		}
		for i := range 3 {
			id := fmt.Sprintf("2-%d", i)
			p.must("XADD s " + id + " f new")
			if i == 0 {
				for _, r := range readers {
					r.expect(entryReply("s", "2-0", "f", "new"))
				}
			}
			consumers[i].expect(entryReply("s", id, "f", "new"))
			p.blocked(2 - i)
		}
	})
}

// A consumer that waits for a stream gets an error when the stream is deleted. A reader waits until
// there is a new one.
func TestReadersOfAStreamThatGoes(t *testing.T) {
	t.Parallel()
	noGroup := "-NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option\r\n"
	wrongType := "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"
	each(t, func(t *testing.T, p *process) {
		for _, c := range []struct{ request, want string }{
			{"DEL s", noGroup},
			{"UNLINK s", noGroup},
			{"RENAME s other", noGroup},
			{"FLUSHDB", noGroup},
			{"FLUSHALL", noGroup},
			{"SWAPDB 0 1", noGroup},
			{"PEXPIRE s 1", noGroup},
			{"MOVE s 2", noGroup},
			{"XGROUP DESTROY s g", noGroup},
			{"SET s x", wrongType},
			{"SADD members x", ""},
			{"SUNIONSTORE s members", wrongType},
		} {
			if c.want == "" {
				p.must(c.request)
				continue
			}
			p.must("DEL s other")
			p.must("XGROUP CREATE s g 0 MKSTREAM")
			consumer, reader := p.wire(), p.wire()
			consumer.command("XREADGROUP GROUP g c BLOCK 0 STREAMS s >")
			p.blocked(1)
			reader.command("XREAD BLOCK 0 STREAMS s 0")
			p.blocked(2)
			p.must(c.request)
			consumer.expect(c.want)
			p.blocked(1)
			p.must("DEL s")
			p.must("XADD s 1-1 f v")
			reader.expect(entryReply("s", "1-1", "f", "v"))
			p.blocked(0)
		}
	})
}

// Reads that must not wait get their reply at once.
func TestReadingInTransactionsAndScripts(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	w := p.wire()
	w.command("XGROUP CREATE s g $ MKSTREAM", "MULTI", "XREAD BLOCK 0 STREAMS s $", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "EXEC")
	w.expect("+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n*-1\r\n*-1\r\n")
	w.command(`EVAL "return redis.call('xread','BLOCK','0','STREAMS','s','$')" 0`)
	w.expect("$-1\r\n")
	w.command(`EVAL "return redis.call('waitaof',0,1,0)" 0`)
	w.expect("*2\r\n:0\r\n:0\r\n")
	w.command("XREAD BLOCK 20 STREAMS s $", "XREAD STREAMS s 0")
	w.expect("*-1\r\n*-1\r\n")
}

// WATCH notices new entries, but not changes of groups.
func TestWatchingAStream(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	p.must("XADD s 1-1 f v")
	for request, breaks := range map[string]bool{
		"XGROUP CREATE s g 0":                      false,
		"XREADGROUP GROUP g c COUNT 1 STREAMS s >": false,
		"XACK s g 1-1":                             false,
		"XADD s * f v":                             true,
		"XTRIM s MAXLEN 1":                         true,
		"XTRIM s MAXLEN 100":                       false,
		"XDEL s 7-7":                               false,
	} {
		p.must("DEL s")
		p.must("XADD s 1-1 f v")
		p.must("XADD s 1-2 f v")
		if !strings.HasPrefix(request, "XGROUP CREATE") {
			p.must("XGROUP CREATE s g 0")
		}
		w := p.wire()
		w.command("WATCH s")
		w.expect("+OK\r\n")
		p.must(request)
		w.command("MULTI", "PING", "EXEC")
		if breaks {
			w.expect("+OK\r\n+QUEUED\r\n*-1\r\n")
		} else {
			w.expect("+OK\r\n+QUEUED\r\n*1\r\n+PONG\r\n")
		}
	}
}

// streamRequest returns a random command for a stream with groups.
func streamRequest(r *rand.Rand) string {
	key, group, consumer := fmt.Sprint("s", r.IntN(3)), fmt.Sprint("g", r.IntN(2)), fmt.Sprint("c", r.IntN(3))
	id := fmt.Sprintf("%d-%d", r.IntN(40), r.IntN(3))
	all := []string{
		"XADD " + key + " * f " + id, "XADD " + key + " * f " + id, "XADD " + key + " * f " + id,
		"XADD " + key + " MAXLEN ~ 20 * a b c d", "XADD " + key + " MINID ~ " + id + " LIMIT 5 * a b",
		"XDEL " + key + " " + id, "XTRIM " + key + " MAXLEN ~ 15 LIMIT 10", "XTRIM " + key + " MAXLEN 30",
		"XGROUP CREATE " + key + " " + group + " 0 MKSTREAM", "XGROUP SETID " + key + " " + group + " " + id, "XGROUP DESTROY " + key + " " + group,
		"XREADGROUP GROUP " + group + " " + consumer + " COUNT 3 STREAMS " + key + " >",
		"XREADGROUP GROUP " + group + " " + consumer + " COUNT 3 STREAMS " + key + " >",
		"XREADGROUP GROUP " + group + " " + consumer + " NOACK COUNT 2 STREAMS " + key + " >",
		"XREADGROUP GROUP " + group + " " + consumer + " BLOCK 1 NOACK STREAMS " + key + " >",
		"XAUTOCLAIM " + key + " " + group + " " + consumer + " 0 0 COUNT 2",
		"XGROUP DELCONSUMER " + key + " " + group + " " + consumer,
	}
	return all[r.IntN(len(all))]
}

// streamLayout matches the fields of XINFO STREAM that change when a node repacks the stream.
var streamLayout = regexp.MustCompile(`radix-tree-\w+ \d+`)

// streamState returns everything that must be equal on master and replicas: the entries, the
// groups, and the pending entries with their consumers and times.
func streamState(p *process) string {
	var b strings.Builder
	for i := range 3 {
		key := fmt.Sprint("s", i)
		info := strings.Join(p.attempt("XINFO STREAM "+key).Strings(), " ")
		fmt.Fprintln(&b, key, streamLayout.ReplaceAllString(info, ""))
		for _, g := range []string{"g0", "g1"} {
			fmt.Fprintln(&b, g, flat(p.attempt("XPENDING "+key+" "+g)))
			pending := p.attempt("XPENDING " + key + " " + g + " - + 1000")
			for _, e := range pending.Elems {
				fmt.Fprintln(&b, e.Elems[0].Text, e.Elems[1].Text, e.Elems[3].Int)
			}
		}
		for _, g := range p.attempt("XINFO GROUPS " + key).Elems {
			fmt.Fprintln(&b, flat(g.Elems[1]), flat(g.Elems[5]), flat(g.Elems[7]))
		}
	}
	return b.String()
}

// attempt sends a command that may fail. Then it returns the text of the error.
func (p *process) attempt(line string) resp.Value {
	p.t.Helper()
	v, err := ask(p.t, p.data, strings.Fields(line)...)
	if err != nil {
		return resp.Value{Text: err.Error()}
	}
	return v
}

// flat returns a reply as text.
func flat(v resp.Value) string {
	if len(v.Elems) == 0 {
		return fmt.Sprint(v.Text, v.Int, v.Null)
	}
	var parts []string
	for _, e := range v.Elems {
		parts = append(parts, flat(e))
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// Streams are the same on the master and its replicas, whether these are nodes or redis-servers,
// and whether they got a snapshot or the commands.
func TestStreamsAreReplicated(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, c := range []string{"a node is the master", "redis-server is the master"} {
		t.Run(c, func(t *testing.T) {
			node, real := begin(t, t.TempDir()), redis(t)
			master, replica := node, real
			if strings.HasPrefix(c, "redis") {
				master, replica = real, node
			}
			replicas := []*process{replica, begin(t, t.TempDir())}
			r := rand.New(rand.NewPCG(7, 7))
			work := func() {
				for range 600 {
					master.attempt(streamRequest(r))
				}
			}
			work()
			for _, follower := range replicas {
				follower.follows(master)
			}
			for round := range 3 {
				want := streamState(master)
				for i, follower := range replicas {
					equal(t, master, follower)
					testkit.Within(t, patience, "the streams are equal", func() error {
						if got := streamState(follower); got != want {
							return fmt.Errorf("round %d, replica %d:\n got %s\nwant %s", round, i, got, want)
						}
						return nil
					})
				}
				work()
			}
		})
	}
}
