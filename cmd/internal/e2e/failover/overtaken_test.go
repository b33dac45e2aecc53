package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// In these requests, a semicolon separates commands, # stands for a prefix of the client's own, and ~ for a
// space in a script.
var (
	pipelineData = "SET #k 1; SET #big " + strings.Repeat("b", 17000) + "; SADD #set a; " +
		"EVAL redis.call('select',1)~redis.call('set',KEYS[1],1) 1 #far"

	changesNothing = []string{
		"GET #k", "MGET #k #new", "SMEMBERS #set", "GET #big", "SORT #set BY nosort GET #k",
		"DBSIZE", "KEYS *new", "SCAN 0 MATCH *new COUNT 1000",
		"EVAL return~redis.call('get',KEYS[1]) 1 #k", "EVAL return~redis.call('get',ARGV[1]) 0 #k",
		"EVAL_RO return~redis.call('get',ARGV[1]) 0 #big", "FCALL peek 0 #k",
		"EVAL redis.call('select',1)~return~redis.call('get',KEYS[1]) 1 #far",
		"EXISTS #k; MULTI; GET #k; GET #big; EXEC", "EXISTS #k; MULTI; DEL #new; EXEC", // a leading MULTI would wait for an ACL query
		"SET #k 9 NX", "DEL #new", "LPOP #new", "SETNX #k 9; PING; GET #k",
		"CONFIG GET maxmemory", "LPUSH #k x", "NOSUCHCOMMAND", "EVALSHA 0000000000000000000000000000000000000000 0",
	}
	overtakes = []string{
		"MSET #k 2 #new 2 #big 2", "DEL #k #big #set", "SET #other 1",
		"EVAL redis.call('set',KEYS[1],1) 4 #other #k #big #new",
		"EVAL redis.call('del',ARGV[1],ARGV[2])~redis.call('rpush',ARGV[3],1) 0 #k #big #new",
		"EVAL redis.call('select',1)~redis.call('incr',KEYS[1]) 1 #far",
		"MULTI; INCR #k; RPUSH #new 1; EXEC", "FLUSHDB", "PUBLISH #channel m", "SPUBLISH #channel m",
	}
	// A reply above 64 KB is not kept. Its request gets an error, although the write leaves its keys alone.
	hugeReplies = []string{
		"MGET #big #big #big #big; EVAL redis.call('set',KEYS[1],1) 2 #other #big",
		"EVAL return~redis.call('mget',ARGV[1],ARGV[1],ARGV[1],ARGV[1]) 0 #big; MULTI; INCR #k; EXEC",
	}
)

// pipeliner is a client that sends its requests in one piece.
type pipeliner struct {
	t        *testing.T
	conn     *client.Conn
	prefix   string
	requests string
}

func (p *pipeliner) send(requests string) {
	for request := range strings.SplitSeq(requests, ";") {
		words := strings.Fields(request)
		for i, w := range words {
			words[i] = strings.ReplaceAll(strings.ReplaceAll(w, "#", p.prefix), "~", " ")
		}
		p.conn.Send(words...)
	}
	if err := p.conn.Flush(p.t.Context()); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pipeliner) receive(requests string) (replies []string) {
	for range strings.SplitSeq(requests, ";") {
		v, err := p.conn.Receive(p.t.Context())
		if err != nil && v.Kind != '-' {
			p.t.Fatalf("%s: %v", requests, err)
		}
		if strings.HasPrefix(v.Text, "UNKNOWN ") {
			replies = append(replies, "UNKNOWN")
			continue
		}
		replies = append(replies, fmt.Sprintf("%c%.150s", v.Kind, describeReply(v)))
	}
	return replies
}

func describeReply(v resp.Value) string {
	text := fmt.Sprintf("%d %.100s", v.Int, v.Text)
	if len(v.Elems) == 2 && v.Elems[1].Kind == '*' { // leave out the cursor of SCAN
		v.Elems = v.Elems[1:]
	}
	for _, e := range v.Elems {
		text += "(" + describeReply(e) + ")"
	}
	return text
}

func (p *pipeliner) do(requests string) []string {
	p.send(requests)
	return p.receive(requests)
}

// newPipeliners connects a client for each pair of a request that changes nothing and a write. The clients
// vary in protocol and in whether they share their link. Those that concern all keys get their own database.
func newPipeliners(t *testing.T, proxy string) (all []*pipeliner) {
	pipelines := append([]string(nil), hugeReplies...)
	for _, first := range changesNothing {
		for _, write := range overtakes {
			pipelines = append(pipelines, first+"; "+write)
		}
	}
	for i, requests := range pipelines {
		conn := harness.Dial(t, proxy, client.Options{Timeout: time.Minute})
		p := &pipeliner{t, conn, fmt.Sprint(i, ":"), requests + "; MGET #k #other; TOUCH #none"}
		p.do(fmt.Sprint("HELLO ", 2+i%3%2))
		db := 2 + i/16 // few clients share a link, because the proxy delays requests while many are in flight
		if strings.Contains(requests, "DB") || strings.Contains(requests, "*new") {
			db = 50 + i
		}
		p.do(fmt.Sprint("SELECT ", db))
		if i%7 == 0 {
			p.do("CLIENT NO-TOUCH on")
		}
		all = append(all, p)
	}
	return all
}

// Requests that changed nothing are in flight with a later write of their client, which takes effect. Each
// gets the reply that it gets without a failure.
func TestOvertakenRequestsGetTheirReplies(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--write-acks-policy strict --read-policy master --databases 512")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('peek', function(_, a) return redis.call('get', a[1]) end)")
	clients := newPipeliners(t, c.Proxy())
	sendAll := func() {
		for _, p := range clients {
			p.send(p.requests)
		}
	}
	reset := func() {
		harness.MustDo(t, c.Proxy(), "EVAL", "return redis.call('flushall')", "0") // in a script it waits for no snapshot
		for _, p := range clients {
			p.send(pipelineData)
		}
		for _, p := range clients {
			p.receive(pipelineData)
		}
	}
	reset()
	sendAll()
	var want [][]string
	for _, p := range clients {
		want = append(want, p.receive(p.requests))
	}

	unknown := 0
	for _, fault := range []string{"broken links", "killed master"} {
		c.AwaitHealthy()
		reset()
		s, master := &harness.Scenario{Cluster: c}, c.Master()
		resolved := harness.ProxyMetric(t, c, "holdfast_proxy_resolved_total")
		harness.MustDo(t, master.Addr, "CONFIG", "RESETSTAT")
		s.Freeze(c.Replicas()...) // the master holds its replies back
		t.Cleanup(func() { s.Thaw() })
		sendAll()
		harness.Await(t, 20*time.Second, "the master has executed the pipelines", func() error {
			stats := resp.ParseInfo(harness.MustDo(t, master.Addr, "INFO", "commandstats"))["cmdstat_touch"]
			if !strings.HasPrefix(stats, fmt.Sprintf("calls=%d,", len(clients))) {
				return fmt.Errorf("TOUCH has %s", stats)
			}
			return nil
		})
		if fault == "killed master" {
			c.Kill(master)
		} else {
			harness.MustDo(t, master.Addr, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		}
		s.Thaw()
		for i, p := range clients {
			got := p.receive(p.requests)
			if i < len(hugeReplies) && got[0] == "UNKNOWN" { // unless the master's batch ended before the write, and sent the reply
				got[0], unknown = want[i][0], unknown+1
			}
			if fmt.Sprint(got) != fmt.Sprint(want[i]) {
				t.Errorf("%s: %s\n got %q\nwant %q", fault, p.requests, got, want[i])
			}
		}
		if harness.ProxyMetric(t, c, "holdfast_proxy_resolved_total") == resolved {
			t.Errorf("%s: no write in flight had taken effect: the test shows nothing", fault)
		}
	}
	if unknown == 0 {
		t.Error("no request with a huge reply got an error")
	}
}
