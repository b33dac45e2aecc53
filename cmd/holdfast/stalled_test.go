package main_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/cmd/internal/up"
)

// awaitProblem waits until `holdfast status` fails and prints the text.
func (c *cluster) awaitProblem(text string) {
	c.t.Helper()
	sentinels := strings.Join(addressesOf(c.state().Sentinels), ",")
	await(c.t, time.Minute, "status names the problem", func() error {
		if out, errs, status := execute(c.t, time.Minute, "status", "--sentinel", sentinels); status == 0 || !strings.Contains(out+errs, text) {
			return fmt.Errorf("it exits %d: %s%s", status, out, errs)
		}
		return nil
	})
}

// awaitFailoverFor waits until the sentinels remember a failover with that cause.
func (c *cluster) awaitFailoverFor(cause string) {
	c.t.Helper()
	await(c.t, time.Minute, "a failover with the cause "+cause, func() error {
		if all := mustDo(c.t, c.state().Sentinels[0].Addr, "HOLDFAST", "FAILOVERS", up.Group); !strings.Contains(all, `"cause":"`+cause+`"`) {
			return errors.New(all)
		}
		return nil
	})
}

// A master that one command holds is replaced, and only that command fails. When it is retried, the next
// master stays, also under another leader.
func TestStuckMasterIsReplacedOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t, fast+"--enable-debug-command yes --busy-command-limit 1s --busy-script-limit 1s --shared-connections 1 --down-after-milliseconds 5000")
	c.awaitWhole()
	incr, endless := []string{"INCR", "n"}, []string{"DEBUG", "SLEEP", "600"}
	first := c.master()
	short := []string{"DEBUG", "SLEEP", "0.3"}
	script := []string{"EVAL", "while true do end", "0"} // killed a second after its own limit
	wantNext(t, "work that is no fault", pipelined(t, first.Addr, short, short, short, short, short, script), "OK", "OK", "OK", "OK", "OK", "-ERR Script killed")
	if c.master() != first {
		t.Fatal("the master was replaced for a pipeline or a script")
	}

	replies := pipelined(t, c.proxy(), incr, endless, incr)
	wantNext(t, "its client", replies, "1", "-UNKNOWN ", "2")
	c.awaitFailoverFor("stuck")
	c.kill(first)
	c.kill(c.leader())
	c.awaitWhole()

	second, epoch := c.master(), c.epoch()
	defer c.kill(second)
	pipelined(t, c.proxy(), endless)
	c.awaitProblem("the next failover for slowness waits")
	if now := c.epoch(); now != epoch {
		t.Errorf("the epoch went from %d to %d", epoch, now)
	}
}

func TestThrottledMasterIsReplaced(t *testing.T) {
	t.Parallel()
	c := startCluster(t, fast+"--down-after-milliseconds 3000")
	c.awaitWhole()
	mustDo(t, c.proxy(), "SET", "k", "kept")
	slow := c.master()
	var throttle sync.WaitGroup
	t.Cleanup(throttle.Wait)
	throttle.Go(func() {
		for t.Context().Err() == nil {
			syscall.Kill(slow.PID, syscall.SIGSTOP)
			sleep(290)
			syscall.Kill(slow.PID, syscall.SIGCONT)
			sleep(10)
		}
	})
	c.awaitFailoverFor("throttled")
	awaitValue(t, c.proxy(), "k", "kept")
	if c.master() == slow {
		t.Error("the throttled node is still the master")
	}
}
