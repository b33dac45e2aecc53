package engine

import (
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestWaitWhenTheUsualMarkFails(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rights string
		pause  bool
	}{
		"no channels":              {rights: "resetchannels -role"},
		"no channels or functions": {rights: "resetchannels -function"},
		"paused writes":            {pause: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master := redistest.Start(t, "--repl-diskless-sync-delay", "0")
			host, port := hostPort(master.Addr)
			replica := redistest.Start(t, "--replicaof", host, port)
			_, addr := startProxy(t, "--master", master.Addr)
			direct, c := connect(t, master.Addr), connect(t, addr)
			direct.want("OK", strings.Fields("ACL SETUSER default on "+test.rights)...)
			testkit.Eventually(t, "the replica follows", func() bool { return direct.do("SET", "k", "0") == "OK" && direct.do("WAIT", "1", "100") == "1" })
			replica.Freeze(t)
			c.want("1", "INCR", "k")
			if test.pause {
				direct.want("OK", "CLIENT", "PAUSE", "600000", "WRITE")
			}
			c.want("0", "WAIT", "1", "50")
			replica.Thaw(t)
			c.wantPipeline("", "WAIT 1 0 => 1", "WAIT 2 20 => 1", "WAIT 1 -1 => -ERR timeout is negative", "GET k => 1")
		})
	}
}

// CLIENT UNBLOCK ends a WAIT for which the proxy polls the offsets, because the mark is held.
func TestUnblockEndsAPollingWait(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	_, addr := startProxy(t, "--master", master.Addr)
	direct, waiter, other := connect(t, master.Addr), connect(t, addr), connect(t, addr)
	id := waiter.do("CLIENT", "ID")
	waiter.want("1", "INCR", "k")
	direct.want("OK", "CLIENT", "PAUSE", "600000", "WRITE")
	sendTagged(waiter, "", "WAIT 1 0")
	awaitReplyWith(direct, "cmdstat_wait:", "INFO", "commandstats")
	awaitReplyWith(other, "1", "CLIENT", "UNBLOCK", id)
	wantInOrder(waiter, "0")
}

func TestSubscriberMayNotWait(t *testing.T) {
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	connect(t, addr).wantPipeline("", "SUBSCRIBE c => [subscribe c 1]", "WAIT 0 0 => -ERR Can't execute 'wait'")
}

func TestWaitInATransactionConfirmsNoWriteOfAnotherConnection(t *testing.T) {
	t.Parallel()
	checkWaitInTransactions(t, redistest.Path(t))
}

// Since Redis 7.2, WAIT covers only the writes of its own connection.
func TestNewerServersConfirmNoWriteOfAnotherConnection(t *testing.T) {
	t.Parallel()
	for _, program := range redistest.Newer(t) {
		t.Run(filepath.Base(program), func(t *testing.T) { checkWaitInTransactions(t, program) })
	}
}

func checkWaitInTransactions(t *testing.T, program string) {
	master := redistest.StartProgram(t, program, "--repl-diskless-sync-delay", "0")
	host, port := hostPort(master.Addr)
	replica := redistest.StartProgram(t, program, "--replicaof", host, port)
	_, addr := startProxy(t, "--master", master.Addr)
	c := connect(t, addr)
	waitInTransaction := func() string {
		c.wantPipeline("", "MULTI => OK", "WAIT 1 0 => QUEUED")
		return c.do("EXEC")
	}
	for _, elsewhere := range [][]string{
		{"BLPOP list 0 => [list a]"},
		{"SELECT 1 => OK", "SET k v => OK", "SELECT 0 => OK"},
		{"SET k v => OK", "WATCH k => OK"},
	} {
		c.do("RPUSH", "list", "a")
		c.want("1", "WAIT", "1", "0")
		replica.Freeze(t)
		c.wantPipeline("", elsewhere...)
		if got := waitInTransaction(); got != "[0]" {
			t.Errorf("after %q, EXEC answered %s", elsewhere, got)
		}
		replica.Thaw(t)
	}
	c.wantPipeline("", "WAIT 1 0 => 1", "SET k v => OK")
	testkit.Eventually(t, "a write of the same connection is confirmed", func() bool { return waitInTransaction() == "[1]" })
}
