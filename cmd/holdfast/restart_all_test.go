package main_test

import (
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"holdfast/cmd/internal/view"
)

// killEverything kills up and all components so that none of them saves anything.
func (c *cluster) killEverything() {
	c.t.Helper()
	state := c.state()
	c.cmd.Process.Signal(syscall.SIGSTOP) // it must not restart any
	for _, p := range slices.Concat(state.Sentinels, state.Nodes, state.Proxies) {
		c.kill(p)
	}
	c.cmd.Process.Kill()
	<-c.done
	c.noneLeft(state)
}

// wantIncrement increments a counter through the proxy. The result shows that no earlier one was lost.
func (c *cluster) wantIncrement(want int) {
	c.t.Helper()
	if got := mustDo(c.t, c.proxy(), "INCR", "counter"); got != strconv.Itoa(want) {
		c.t.Fatalf("the counter is %s, want %d", got, want)
	}
}

func TestDefaultGroupSurvivesAKillOfEverything(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "")
	c.wantIncrement(1)
	await(t, 10*time.Second, "the master has written its file", func() error {
		conn, err := view.Dial(t.Context(), c.master().Addr)
		if err != nil {
			return err
		}
		defer conn.Close()
		info, err := view.InfoOf(t.Context(), conn, "INFO", "persistence")
		if err == nil && info["aof_buffer_length"] != "0" {
			err = errors.New("it lags")
		}
		return err
	})
	c.killEverything()
	startClusterIn(t, c.opts.Dir, c.ports(), "").wantIncrement(2)
}

// The nodes have only snapshots, which they save slowly, and the next up starts at once.
func TestComponentsStopCleanlyWhenUpEnds(t *testing.T) {
	t.Parallel()
	if signal.Ignored(syscall.SIGHUP) { // under nohup; up would inherit that, but inherits no handler
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGKILL} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			const args = "--nodes 2 --sentinels 1 --appendonly no"
			c := startCluster(t, args)
			c.wantIncrement(1)
			state := c.state()
			mustDo(t, c.master().Addr, "CONFIG", "SET", "rdb-key-save-delay", "1500000")
			c.cmd.Process.Signal(sig)
			startClusterIn(t, c.opts.Dir, c.ports(), args).wantIncrement(2)
			c.noneLeft(state)
			for _, name := range []string{"n1", "n2", "s1", "p1"} {
				if countInFile(t, filepath.Join(c.opts.Dir, name, "log"), "ready to exit") != 1 {
					t.Errorf("%s did not stop cleanly", name)
				}
			}
		})
	}
}

// The released up writes only snapshots, so it leaves the append-only files of the current one stale.
func TestWritesDuringADowngradeSurviveTheNextUpgrade(t *testing.T) {
	t.Parallel()
	for _, released := range releasedPrograms(t) {
		t.Run(filepath.Base(released), func(t *testing.T) {
			t.Parallel()
			const args = "--nodes 2 --sentinels 1"
			c := startReleased(t, released, args)
			c.wantIncrement(1)
			for i, next := range []string{program, released, program} {
				c.stop()
				c = launchCluster(t, next, c.opts.Dir, c.ports(), args)
				if err := c.awaitReady(); err != nil {
					t.Fatal(err)
				}
				c.wantIncrement(2 + i)
			}
		})
	}
}
