package main_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"
)

var sentinelFsync = flag.Duration("sentinel-fsync", 100*time.Millisecond, "time of an fsync in TestSentinelsOnSlowDisks")

// delayFsyncs makes each fsync of a process take longer, until the test ends.
func delayFsyncs(t *testing.T, pid int, by time.Duration) {
	var said safeBuffer
	tracer := exec.CommandContext(t.Context(), "strace", "-f", "-o", os.DevNull, "-p", strconv.Itoa(pid),
		"-e", "trace=fsync,fdatasync", "-e", fmt.Sprint("inject=fsync,fdatasync:delay_exit=", by.Microseconds()))
	tracer.Stderr = &said
	require(t, "strace", tracer.Start())
	t.Cleanup(func() { _ = tracer.Wait() })
	await(t, time.Minute, "strace attaches", func() error {
		if !strings.Contains(said.String(), "\n") {
			return errors.New("it has printed nothing")
		}
		return nil
	})
	if !strings.Contains(said.String(), "attached") {
		require(t, "strace", errors.New(said.String()))
	}
}

// The master and the leading sentinel are lost together while the other sentinels have slow disks. These
// replace both, a write in flight succeeds, and status names the disks.
func TestSentinelsOnSlowDisks(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "")
	c.awaitWhole()
	mustDo(t, c.proxy(), "SET", "n", "1")
	master, leader := c.master(), c.leader()
	for _, p := range c.state().Sentinels {
		if p.PID != leader.PID {
			delayFsyncs(t, p.PID, *sentinelFsync)
		}
	}
	s := &scene{cluster: c}
	defer s.thaw()
	s.freeze(leader, master) // up would restart them after a kill
	began := time.Now()
	if v, err := do(t, time.Minute, c.proxy(), "INCR", "n"); err != nil || v.Int != 2 {
		t.Fatalf("INCR was answered %v, %v", v, err)
	}
	t.Logf("the write waited for %v", time.Since(began))
	s.thaw()
	if out, _, _ := execute(t, time.Minute, "status", "--dir", c.opts.Dir); !strings.Contains(out, "notice (raft-disk-slow)") {
		t.Errorf("status does not name the disks:\n%s", out)
	}
}
