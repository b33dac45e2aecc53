package deploy

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

const snapshotFile = "node/dump.rdb"

// The files that the procedures of docs/recovery.md move aside.
var (
	DataFiles = []string{snapshotFile, "node/appendonlydir"}
	LogFiles  = []string{"sentinel/raft.db", "sentinel/snapshots"}
)

// Snapshot returns the file that SAVE writes at the master.
func (g *Group) Snapshot() (file []byte, err error) {
	m := g.Master()
	if m == nil {
		return nil, errors.New("there is no master")
	}
	for range 50 { // as in Redis, SAVE fails while another snapshot is being made
		if err = g.send(m.NodeAddr(), "SAVE"); err == nil || !strings.Contains(err.Error(), "already in progress") {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	if err == nil {
		m.Run("cp", func() { file, err = os.ReadFile(filepath.Join(Dir, snapshotFile)) })
	}
	return file, err
}

// Stop runs `systemctl stop` on each machine.
func (g *Group) Stop() {
	for _, m := range g.machines {
		m.unit.terminate()
	}
	for _, m := range g.machines {
		<-m.unit.Done()
	}
}

// CutPower ends all processes at once, and leaves the machines ready for Boot.
func (g *Group) CutPower() {
	for _, m := range g.machines {
		m.PowerOff()
		m.PowerOn()
	}
}

// Remove deletes files below Dir on each machine of a group that does not run.
func (g *Group) Remove(files ...string) {
	for _, m := range g.machines {
		for _, file := range files {
			m.lose(file)
		}
	}
}

// lose deletes a file or directory below Dir, or all of them for "", and notes what the checks can no longer expect.
func (m *Machine) lose(name string) {
	m.RemoveAll(filepath.Join(Dir, name))
	if name == "" || name == "node" {
		m.node, m.promised = nil, 0
	}
	if name == "" || name == "sentinel" {
		m.group.lostVotes = true
	}
}

// ForgetLog prepares a stopped group for "Most sentinels are lost" of docs/recovery.md.
func (g *Group) ForgetLog() {
	g.Remove(LogFiles...)
	for _, m := range g.machines {
		if m.Node == nil {
			m.RemoveAll(m.Sentinel.file()) // the witness gets a new one, whose join names a current machine
		}
	}
	g.forgotten = g.seen.opened
	g.resized = false // peers lists the current machines
}

// FinishBootstrap does what status asks for after ForgetLog. The new sentinels may wait for nodes that do not exist: one
// at a witness, or the holders that a foreign snapshot names.
func (g *Group) FinishBootstrap() {
	for began := time.Now(); g.seen.opened == g.forgotten && time.Since(began) < time.Minute; time.Sleep(statusEvery) {
		if time.Since(began) > 20*time.Second {
			_ = g.Force()
		}
	}
	if g.Spec.Witness {
		_ = g.send(g.Sentinels()[0], "SENTINEL", "RESET", GroupName)
	}
}

// PutSnapshot gives a snapshot file to a node that does not run.
func (m *Machine) PutSnapshot(file []byte) (err error) {
	m.Run("cp", func() { err = conf.WriteAtomic(filepath.Join(Dir, snapshotFile), file, 0o600) })
	return err
}

// StoredTurn returns the latest turn of the pair that any node has in its file dir/site.
func (g *Group) StoredTurn() (turn uint64) {
	for _, m := range g.servers() {
		var file []byte
		m.Run("cat", func() { file, _ = os.ReadFile(filepath.Join(Dir, "node/site")) })
		var record protocol.SiteRecord
		var site protocol.Site
		if json.Unmarshal(file, &record) == nil && json.Unmarshal([]byte(record.JSON), &site) == nil {
			turn = max(turn, site.Turn)
		}
	}
	return turn
}
