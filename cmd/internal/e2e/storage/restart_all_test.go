package storage

import (
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/view"
)

// wantIncrement increments a counter through the proxy. The result shows that no earlier one was lost.
func wantIncrement(c *harness.Cluster, want int) {
	c.T.Helper()
	if got := harness.MustDo(c.T, c.Proxy(), "INCR", "counter"); got != strconv.Itoa(want) {
		c.T.Fatalf("the counter is %s, want %d", got, want)
	}
}

func TestDefaultGroupSurvivesAKillOfEverything(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "")
	c.AwaitHealthy() // while write-acks is lowered, the next failover need not wait for the master
	wantIncrement(c, 1)
	harness.Await(t, 10*time.Second, "the master has written its file", func() error {
		conn, err := view.Dial(t.Context(), c.Master().Addr)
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
	c.KillEverything()
	wantIncrement(harness.StartClusterIn(t, c.Opts.Dir, c.Ports(), ""), 2)
}

// The nodes have only snapshots, which they save slowly, and the next up starts at once.
func TestComponentsStopCleanlyWhenUpEnds(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	if signal.Ignored(syscall.SIGHUP) { // under nohup; up would inherit that, but inherits no handler
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGKILL} {
		t.Run(sig.String(), func(t *testing.T) {
			harness.Parallel(t)
			const args = "--nodes 2 --sentinels 1 --appendonly no"
			c := harness.StartCluster(t, args)
			wantIncrement(c, 1)
			state := c.State()
			harness.MustDo(t, c.Master().Addr, "CONFIG", "SET", "rdb-key-save-delay", "1500000")
			c.Cmd.Process.Signal(sig)
			wantIncrement(harness.StartClusterIn(t, c.Opts.Dir, c.Ports(), args), 2)
			c.CheckNoneLeft(state)
			for _, name := range []string{"n1", "n2", "s1", "p1"} {
				if harness.CountInFile(t, filepath.Join(c.Opts.Dir, name, "log"), "ready to exit") != 1 {
					t.Errorf("%s did not stop cleanly", name)
				}
			}
		})
	}
}

// The up of the previous release continues the append-only files of the current one.
func TestWritesDuringADowngradeSurviveTheNextUpgrade(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	const args = "--nodes 2 --sentinels 1"
	c := harness.StartReleased(t, released, args)
	wantIncrement(c, 1)
	for i, next := range []string{harness.Program(), released, harness.Program()} {
		c.Stop()
		c = harness.LaunchCluster(t, next, c.Opts.Dir, c.Ports(), args)
		if err := c.AwaitReady(); err != nil {
			t.Fatal(err)
		}
		wantIncrement(c, 2+i)
	}
}
