package deploy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/conf"
)

const (
	manifestFile = Dir + "/node/appendonlydir/appendonly.aof.manifest"
	epochFile    = Dir + "/node/epoch"
)

// Damage damages a file of a component that does not run, and notes what the checks can no longer expect.
func (m *Machine) Damage(file string, how kernel.Damage, r *rand.Rand) bool {
	if !m.Machine.Damage(file, how, r) {
		return false
	}
	m.damaged = append(m.damaged, file)
	if file == epochFile {
		m.node, m.promised = nil, 0
	}
	m.group.lostVotes = m.group.lostVotes || strings.HasPrefix(file, m.Sentinel.Dir())
	return true
}

// Snapshot takes a snapshot of the machine's whole disk.
func (m *Machine) Snapshot() { m.rollBack = m.Machine.Snapshot() }

// HasSnapshot reports whether Snapshot was called.
func (m *Machine) HasSnapshot() bool { return m.rollBack != nil }

// RollBack cuts the power, returns the disk to its snapshot, and notes what the checks can no longer expect.
func (m *Machine) RollBack() {
	m.rollBack()
	m.node, m.promised, m.group.lostVotes = nil, 0, true
}

// Stop runs `systemctl stop`.
func (m *Machine) Stop() {
	m.unit.terminate()
	<-m.unit.Done()
}

// Repair follows "Damaged files" of docs/recovery.md. It stops the machine, runs `holdfast check-aof --fix` or, if that
// cannot help, moves the node's data aside, and starts the machine. A power cut may end it at any step.
func (m *Machine) Repair() {
	m.repair = startProcess(m.Machine, "repair", func(context.Context) {
		m.Stop()
		_, err := check.AOF(manifestFile, check.AOFOptions{Fix: true})
		if _, damaged := errors.AsType[*check.Fault](err); damaged || errors.Is(err, check.ErrBroken) || errors.Is(err, os.ErrNotExist) {
			for _, name := range DataFiles {
				file := filepath.Join(Dir, name)
				_ = os.Rename(file, fmt.Sprint(file, ".old-", time.Now().Unix())) // it may not exist
			}
			_ = conf.SyncDir(m.Node.Dir())
		}
		kernel.Log(m.Name).Info("check-aof --fix has ended", "err", err)
	})
	if <-m.repair.Done(); m.On() && !m.unit.running() {
		m.startUnit()
	}
}

// Force sends SENTINEL FAILOVER with FORCE.
func (g *Group) Force() error {
	return g.send(g.Sentinels()[0], "SENTINEL", "FAILOVER", GroupName, "FORCE")
}
