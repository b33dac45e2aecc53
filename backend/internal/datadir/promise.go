package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"holdfast/conf"
)

// Promise is the group membership that a node must remember across restarts, stored in dir/epoch. The node promises
// never again to obey an epoch below Epoch, which prevents two masters of one group from both having their writes
// confirmed by replicas.
type Promise struct {
	Group string `json:"group"`
	Epoch uint64 `json:"promised_epoch"`

	// Founding is the random ID of the raft log of the sentinels that manage this node. Older releases
	// ignore this field.
	Founding string `json:"founding,omitempty"`

	// Former lists the IDs that the group had before an operator reset it (ResetGroup), separated by
	// spaces. They are kept because the node's files still store the group's users and settings under
	// those IDs.
	Former string `json:"former,omitempty"`

	// Released means that the sentinels named by Founding have stopped monitoring the group (SENTINEL
	// REMOVE). Older releases ignore this field.
	Released bool `json:"released,omitempty"`
}

// Leave returns the membership of a released node that leaves its group. As in ResetGroup, the epoch
// is kept. Founding is kept so that the node still refuses delayed commands from those sentinels.
func (p Promise) Leave() Promise {
	p.Group, p.Former = "", strings.Join(p.ids(), " ")
	return p
}

// HasLeft reports whether the node has left its group and has not joined another.
func (p Promise) HasLeft() bool { return p.Released && p.Group == "" }

// PromiseFile is the name of the file in a node's data directory that stores its Promise.
const PromiseFile = "epoch"

// ReadPromise loads the Promise from PromiseFile in dir. If the file does not exist, the node has never
// joined a group, and found is false. An unreadable file is an error: a node that forgot its promised
// epoch could acknowledge the writes of a master that has been replaced.
func ReadPromise(dir string) (p Promise, found bool, err error) {
	err = conf.ReadCheckedJSON(filepath.Join(dir, PromiseFile), &p)
	if errors.Is(err, fs.ErrNotExist) {
		return p, false, nil
	}
	if err != nil {
		return Promise{}, true, fmt.Errorf("cannot read the promised epoch: %w. Make the file readable or, if it is damaged, move it away", err)
	}
	return p, true, nil
}

// Write stores the node's group membership in dir/epoch, and syncs the file and the directory.
func (p Promise) Write(dir string) error {
	if err := conf.WriteAtomic(filepath.Join(dir, PromiseFile), conf.CheckedJSON(p), 0o600); err != nil {
		return fmt.Errorf("cannot store the promised epoch: %w", err)
	}
	return nil
}
