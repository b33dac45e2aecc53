package member

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/conf"
)

// Promise has what a node of a group must still know after a restart. The node never again obeys an
// epoch below the promised one. That rule prevents that two masters of one group have their writes
// confirmed. The file of a promise is dir/epoch.
type Promise struct {
	Group string `json:"group"`
	Epoch uint64 `json:"promised_epoch"`

	// Founding is the founding of sentinels that the node obeys. Released nodes do not read it.
	Founding string `json:"founding,omitempty"`

	// Former are the ids that the group had before resets, separated by blanks. The node's files
	// have the group's users and settings under them.
	Former string `json:"former,omitempty"`
}

// PromiseFile is the name of the file in a node's dir.
const PromiseFile = "epoch"

// ReadPromise reads dir/epoch. found is false if there is no such file: the node belongs to no
// group. A file that cannot be read is an error, because a guess could lead to two masters.
func ReadPromise(dir string) (p Promise, found bool, err error) {
	name := filepath.Join(dir, PromiseFile)
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return p, false, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	if err != nil {
		return p, true, fmt.Errorf("cannot read the promised epoch from %s: %w", name, err)
	}
	return p, true, nil
}

// Write stores the promise. File and directory are synced when it returns.
func (p Promise) Write(dir string) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := conf.WriteAtomic(filepath.Join(dir, PromiseFile), append(b, '\n'), 0o600); err != nil {
		return fmt.Errorf("cannot store the promised epoch: %w", err)
	}
	return nil
}
