package backend_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/backend/netio/testkit"
)

const readEnded = "ERR the read was ended after busy-command-limit (100ms)"

var shortLimit = []string{"--busy-command-limit", "100ms"}

// endlessPattern takes many minutes to compare with the key that addLongKey creates.
var endlessPattern = "*" + strings.Repeat("a", 1<<19) + "b"

func (p *process) addLongKey() { p.must("SET " + strings.Repeat("a", 1<<20) + " 1") }

// transact runs a transaction, and returns its replies.
func (p *process) transact(requests ...[]string) (replies []string) {
	p.t.Helper()
	p.must("MULTI")
	for _, words := range requests {
		reply(p.t, p.data, words...)
	}
	for _, v := range p.must("EXEC").Elems {
		replies = append(replies, v.Text)
	}
	return replies
}

// A long read ends at a master and at a replica, together with its script or transaction, and the node serves again.
func TestLongReadsEnd(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, shortLimit...)
	m := all[0]
	m.addLongKey()
	settle(t, m, all[1])
	keys := []string{"KEYS", endlessPattern}
	for _, p := range all {
		for _, request := range [][]string{
			keys,
			{"SCAN", "0", "MATCH", endlessPattern},
			{"EVAL", "redis.pcall('KEYS', ARGV[1]) redis.call('SET', 'after', 1)", "0", endlessPattern},
			{"EVAL", "while true do pcall(redis.call, 'KEYS', ARGV[1]) end", "0", endlessPattern},
		} {
			if got := reply(t, p.data, request...); !strings.HasPrefix(got, readEnded) {
				t.Errorf("%.40q: %s", request, got)
			}
		}
		if got := p.must("SLOWLOG GET").Elems; len(got) == 0 {
			t.Error("the slow log is empty")
		}
	}
	for _, read := range [][]string{keys, {"EVAL", "return redis.call('KEYS', ARGV[1])", "0", endlessPattern}} {
		got := m.transact([]string{"PING"}, read, []string{"SET", "after", "1"})
		if len(got) != 3 || got[0] != "PONG" || !strings.HasPrefix(got[1], readEnded) || !strings.HasPrefix(got[2], readEnded) {
			t.Errorf("a transaction with %s: %q", read[0], got)
		}
	}
	if m.must("EXISTS after").Int != 0 {
		t.Error("a write after an ended read was executed")
	}
	if got := m.transact([]string{"SET", "k", "v"}, []string{"GET", "k"}); !slices.Equal(got, []string{"OK", "v"}) {
		t.Errorf("the next transaction: %q", got)
	}
}

// Commands that match a pattern against names other than keys end too.
func TestLongListingsEnd(t *testing.T) {
	t.Parallel()
	m := found(t, 1, 0, shortLimit...)[0]
	m.lease(1, 0)
	long := strings.Repeat("a", 1<<20)
	reply(t, m.data, "FUNCTION", "LOAD", "#!lua name="+long+"\nredis.register_function('f', function() end)")
	reply(t, m.dial(m.port), "SUBSCRIBE", long)
	longClass := "*[" + strings.Repeat("#", 1<<20) + "]" // is read once for each letter of each name
	for _, request := range [][]string{
		{"FUNCTION", "LIST", "LIBRARYNAME", endlessPattern},
		{"PUBSUB", "CHANNELS", endlessPattern},
		{"COMMAND", "LIST", "FILTERBY", "PATTERN", longClass},
		{"CONFIG", "GET", longClass},
	} {
		if got := reply(t, m.data, request...); !strings.HasPrefix(got, readEnded) {
			t.Errorf("%.20q: %.100s", request, got)
		}
	}
	m.must("PING")
}

// outlast repeats a request with ever longer patterns until it has taken several times the limit. It must never fail.
func (p *process) outlast(request func(pattern string) error) {
	p.t.Helper()
	for size, took := 1<<4, time.Duration(0); took < 400*time.Millisecond; size *= 2 {
		began := time.Now()
		if err := request("*" + strings.Repeat("a", size) + "b"); err != nil {
			p.t.Fatal(err)
		}
		took = time.Since(began)
	}
}

func TestSomeLongReadsFinish(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	do := func(p *process, words ...string) func(string) error {
		return func(pattern string) error {
			_, err := ask(p.t, p.data, append(words, pattern)...)
			return err
		}
	}
	alone := begin(t, t.TempDir(), shortLimit...)
	alone.addLongKey()
	alone.outlast(do(alone, "KEYS"))

	all := found(t, 2, 1, shortLimit...)
	m, reports := all[0], all[1]
	m.addLongKey()
	m.outlast(do(m, "EVAL", "redis.call('SET', 'k', 1) return redis.call('KEYS', ARGV[1])", "0"))
	m.outlast(do(m, "EVAL", "redis.call('PUBLISH', 'c', 1) return redis.call('KEYS', ARGV[1])", "0"))
	for _, change := range []string{"SET k 2", "ACL SETUSER someone on"} {
		m.outlast(func(pattern string) error {
			if got := m.transact(strings.Fields(change), []string{"KEYS", pattern}); got[1] != "" {
				return fmt.Errorf("after %s: %s", change, got[1])
			}
			return nil
		})
	}
	settle(t, m, reports)
	reports.must("CONFIG SET replica-priority 0 replica-announced no")
	reports.outlast(do(reports, "KEYS"))
}

// The time in a script's commands counts toward busy-script-limit, and so do all scripts of a transaction.
func TestSlowCommandsCountTowardTheScriptLimit(t *testing.T) {
	t.Parallel()
	m := found(t, 1, 0, busySoon...)[0]
	m.lease(1, 0)
	m.addLongKey()
	script := m.answer("EVAL", "while true do redis.call('KEYS', '*aaaaaaaab') end", "0")
	m.awaitEndless("0")
	m.group("", "ENDSCRIPT g 1")
	m.soon(killed, script)

	c := m.dial(m.port)
	reply(t, c, "MULTI")
	for range 2000 {
		reply(t, c, "EVAL", "return redis.call('KEYS', '*aaaaaaaab')", "0")
	}
	reply(t, c, "SET", "after", "1")
	last := make(chan string, 1)
	go func() {
		v, _ := ask(t, c, "EXEC")
		last <- v.Elems[len(v.Elems)-1].Text
	}()
	m.awaitEndless("0")
	m.group("", "ENDSCRIPT g 1")
	m.soon("ERR the transaction was ended after busy-script-limit", last)
}

// A script that spends its time in slow commands becomes busy like any other, so SCRIPT KILL reaches it.
func TestScriptOfSlowCommandsBecomesBusy(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--busy-reply-threshold", "20")
	other := p.dial(p.port)
	key, pattern := strings.Repeat("a", 1<<20), "*"+strings.Repeat("a", 16)+"b"
	if testing.Short() { // under -race, each command would take seconds
		key, pattern = key[:1<<17], "*aab"
	}
	p.must("SET " + key + " 1")
	script := p.answer("EVAL", "for i = 1, 500 do redis.call('KEYS', ARGV[1]) end return 'done'", "0", pattern)
	testkit.Eventually(t, "the script ends", func() bool {
		_, err := ask(t, other, "SCRIPT", "KILL")
		return err == nil || len(script) > 0
	})
	p.soon(killed, script)
}

func TestTimeAdvancesInABusyScript(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--busy-reply-threshold", "20")
	p.soon("done", p.answer("EVAL", "local first = redis.call('TIME')[2] repeat until redis.call('TIME')[2] ~= first return 'done'", "0"))
}

// A stuck master restarts only on the sentinels' order, and only in a later epoch.
func TestStuckMasterRestarts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct{ request, field, option string }{
		"a command": {"DEBUG SLEEP 6", "engine-restartable", " STUCK"},
		"a script":  {`EVAL "redis.call('SET', 'a', 'half') ` + endless + `" 0`, "endless-script-wrote", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, slices.Concat(busySoon, shortLimit)...)
			m, r := all[0], all[1]
			m.asCurrentSentinel()
			m.group("NOTBUSY", "ENDSCRIPT g 2"+c.option)
			m.wire().command(c.request)
			testkit.Eventually(t, "the node reports it", func() bool { return m.fact("g 1 1 1", c.field) == "1" })
			m.group("ERR", "ENDSCRIPT g 1"+c.option)
			m.group("ERR", "SEAL g 2")
			m.group("ERR", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", r.port))
			if len(m.done) > 0 {
				t.Fatal("the node has ended without an order")
			}
			m.group("", "ENDSCRIPT g 2"+c.option)
			testkit.Eventually(t, "the node ends", func() bool { return len(m.done) > 0 })
			if err := <-m.done; !errors.Is(err, backend.ErrRestart) {
				t.Errorf("the node ended with %v", err)
			}
			m.done <- m.node.Close()
			if r.must("EXISTS a").Int != 0 {
				t.Error("the replica has the script's write")
			}
		})
	}
}
