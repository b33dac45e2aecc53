package member

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"holdfast/conf"
)

// ResetGroup removes the group's id, its founding and its sentinels from the dir of a stopped node.
// The promised epoch stays, since an epoch of the data must not be used again.
func ResetGroup(dir string, p Promise) error {
	name := filepath.Join(dir, PromiseFile)
	old, err := os.Stat(name)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(dir, SentinelsFile)); err != nil {
		return err
	}
	next := Promise{Epoch: p.Epoch, Former: strings.Join(p.ids(), " ")}
	owner := old.Sys().(*syscall.Stat_t).Uid // the operator may be root, and the node has to read the file
	return conf.ReplaceFile(name, old.Mode().Perm(), func(temp *os.File) error {
		return errors.Join(json.NewEncoder(temp).Encode(next), temp.Chown(int(owner), -1))
	})
}

// ids returns all ids that the node's group has had, the newest first.
func (p Promise) ids() []string { return strings.Fields(p.Group + " " + p.Former) }

// HasHad reports whether id is that of the node's group, or was before a reset.
func (p Promise) HasHad(id string) bool { return slices.Contains(p.ids(), id) }

// NewestID returns the id of the node's group or, just after a reset, the one before.
func (p Promise) NewestID() string { return append(p.ids(), "")[0] }
