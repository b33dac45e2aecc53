package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"holdfast/conf"
)

// ResetGroup makes a stopped node forget its group. It clears the group's ID, the ID of the sentinels' raft log and the
// sentinels' addresses and tokens in dir. It keeps p.Epoch, the highest epoch that the node has accepted, so that no
// future master reuses an epoch number that occurs in the data.
func ResetGroup(dir string, p Promise) error {
	name := filepath.Join(dir, PromiseFile)
	old, err := os.Stat(name)
	if err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, SentinelsFile)), os.RemoveAll(filepath.Join(dir, TokensFile))); err != nil {
		return err
	}
	next := Promise{Epoch: p.Epoch, Former: strings.Join(p.ids(), " ")}
	owner := old.Sys().(*syscall.Stat_t).Uid // keep the file's owner, so that the node can read it even if root runs the reset
	return conf.ReplaceFile(name, old.Mode().Perm(), func(temp *os.File) error {
		_, err := temp.Write(conf.CheckedJSON(next))
		return errors.Join(err, conf.SetOwner(temp, int(owner), -1))
	})
}

// ids returns all ids that the node's group has had, the newest first.
func (p Promise) ids() []string { return strings.Fields(p.Group + " " + p.Former) }

// HasHad reports whether id is the current ID of the node's group, or a former ID that ResetGroup has
// cleared.
func (p Promise) HasHad(id string) bool { return slices.Contains(p.ids(), id) }

// NewestID returns the current ID of the node's group. If ResetGroup has cleared that ID, it returns
// the most recent former ID.
func (p Promise) NewestID() string { return append(p.ids(), "")[0] }
