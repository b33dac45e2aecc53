package backend_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/backend"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/persist"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

// hangingDisk blocks the syncs of the files that a node continues, from when hang is set until the test ends.
type hangingDisk struct {
	aof.Disk
	t       *testing.T
	hang    atomic.Bool
	writers atomic.Int32
}

func (d *hangingDisk) Append(name string) (aof.File, int64, error) {
	d.writers.Add(1)
	f, size, err := d.Disk.Append(name)
	return hangingFile{f, d}, size, err
}

type hangingFile struct {
	aof.File
	disk *hangingDisk
}

func (f hangingFile) Sync() error {
	if f.disk.hang.Load() {
		<-f.disk.t.Context().Done()
	}
	return f.File.Sync()
}

// A writer that hangs may still write, or fail to sync. A second writer's acknowledged writes would then be overwritten,
// or follow a hole. The cases run at the same time, because each waits up to a minute for the node's timeouts.
func TestHangingWriterGetsNoSuccessor(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	restartOn := func(disk aof.Disk, p *process) *process {
		p.stop()
		return managedOn(t, disk, p.dir, "--appendonly", "yes")
	}
	lone := func(disk aof.Disk) *process {
		p := restartOn(disk, managedOn(t, aof.OS, t.TempDir(), "--appendonly", "yes"))
		p.leadAlone(1)
		return p
	}
	cases := map[string]func(*hangingDisk) *process{
		"a rewind": func(disk *hangingDisk) *process {
			m, old := returningMaster(t, aof.OS, "yes")
			old = restartOn(disk, old)
			disk.hang.Store(true)
			old.followIn(2, m)
			return old
		},
		"a shutdown": func(disk *hangingDisk) *process {
			p := lone(disk)
			disk.hang.Store(true)
			p.end()
			return p
		},
	}
	disks, nodes := map[string]*hangingDisk{}, map[string]*process{}
	for name, start := range cases {
		disks[name] = &hangingDisk{Disk: aof.OS, t: t}
		nodes[name] = start(disks[name])
	}
	for name, p := range nodes {
		testkit.Within(t, 2*persist.CloseTimeout+testkit.Timeout, "the node ends after "+name, func() error {
			if len(p.done) == 0 && disks[name].writers.Load() == 1 {
				return errors.New("it still runs")
			}
			return nil
		})
		if n := disks[name].writers.Load(); n != 1 {
			t.Errorf("after %s, the file has %d writers", name, n)
			continue
		}
		if err := <-p.done; !errors.Is(err, persist.ErrStillOpen) {
			t.Errorf("after %s, the node ends with %v", name, err)
		}
		p.done <- nil // for stop
		if lock, err := datadir.LockDir(p.dir, true, 0); err == nil {
			lock.Close()
			t.Errorf("after %s, another node can use the directory", name)
		}
	}
}

// unstarted returns a node with a configuration file. It can be reloaded before it runs.
func unstarted(t *testing.T, dir, file string, flags ...string) *backend.Node {
	t.Helper()
	settings, err := conf.Load[conf.NodeConfig](file, append(flagsFor(t, dir), flags...))
	if err != nil {
		t.Fatal(err)
	}
	n, err := backend.New(settings, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A load ends by starting a writer, or none, as the configuration at the node's start says.
func TestAppendOnlyDoesNotChangeDuringALoad(t *testing.T) {
	t.Parallel()
	for from, to := range map[string]string{"no": "yes", "yes": "no"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			dir, file := t.TempDir(), filepath.Join(t.TempDir(), "node.conf")
			configure := func(appendOnly string, samples int) {
				if err := os.WriteFile(file, fmt.Appendf(nil, "appendonly %s\nmaxmemory-samples %d\n", appendOnly, samples), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			p := begin(t, dir)
			p.must("SET key value")
			p.must("SAVE")
			p.stop()

			configure(from, 5)
			n := unstarted(t, dir, file, "--key-load-delay", "600000000")
			reload := func(when string, samples int) {
				configure(to, samples)
				err := backend.Reload(n)
				left, _ := backend.Unapplied(n)
				if cfg := n.Config(); err != nil || cfg.AppendOnly != (from == "yes") || cfg.MaxMemorySamples != samples || !slices.Equal(left, []string{"appendonly"}) {
					t.Errorf("a reload %s: appendonly %v, %d samples, unapplied %q, error %v", when, cfg.AppendOnly, cfg.MaxMemorySamples, left, err)
				}
			}
			reload("before the start", 6)
			p = runNode(t, n, n.Config())
			p.data = p.dial(p.port)
			if got := reply(t, p.data, "CONFIG", "SET", "appendonly", to); !strings.HasPrefix(got, "LOADING") {
				t.Errorf("CONFIG SET: %s", got)
			}
			reload("during the load", 7)
			p.stop()
			if err := backend.Reload(n); err == nil || n.Config().AppendOnly != (from == "yes") {
				t.Errorf("a reload after the end: appendonly %v, error %v", n.Config().AppendOnly, err)
			}
		})
	}
}

// An edit that a reload has skipped stays pending, also if the running value came from a command.
func TestSecondReloadAppliesAppendOnly(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "node.conf")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p := beginFile(t, t.TempDir(), file)
	p.must("CONFIG SET appendonly yes")
	p.rewritten()
	p.node.Loading.Store(true)
	if err := errors.Join(os.WriteFile(file, []byte("appendonly no\n"), 0o600), backend.Reload(p.node)); err != nil {
		t.Fatal(err)
	}
	if left, _ := backend.Unapplied(p.node); !slices.Equal(left, []string{"appendonly"}) {
		t.Errorf("the first reload has left %q", left)
	}
	p.node.Loading.Store(false)
	if err := backend.Reload(p.node); err != nil || p.info("aof_enabled") != "0" {
		t.Errorf("the second reload has not turned appendonly off (%v)", err)
	}
}
