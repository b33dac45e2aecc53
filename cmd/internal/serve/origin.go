package serve

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/backend"
	"holdfast/conf"
)

// origin says where the sentinel's directory came from. Its file is next to the raft log, because it applies
// only to that log. Earlier releases neither write nor read it.
type origin struct {
	File fileID `json:"file"` // of the file that holds this value; a copy has another

	// Copied records that a directory without an origin was recognized as a copy. The files' times show that
	// only until the sentinel runs.
	Copied bool `json:"copied,omitempty"`

	// Emptied is when the machine bootstrapped alone without a trace of an earlier group, or zero.
	Emptied time.Time `json:"emptied,omitzero"`
	// ClaimedBy is a machine of the earlier group for which this machine has stopped, or "".
	ClaimedBy string `json:"claimed_by,omitempty"`
}

func originFile(dir string) string { return filepath.Join(componentDir(dir, conf.Sentinel), "origin") }

// readOrigin returns the zero value if the file is missing or damaged.
func readOrigin(dir string) (o origin) {
	if conf.ReadCheckedJSON(originFile(dir), &o) != nil {
		return origin{}
	}
	return o
}

// write stores o. From then on the sentinel's directory counts as an original, unless o.Copied is set.
func (o origin) write(dir string) error {
	return conf.ReplaceFile(originFile(dir), 0o600, func(temp *os.File) error {
		o.File = idOf(temp.Name())
		_, err := temp.Write(conf.CheckedJSON(o))
		return err
	})
}

// fileID is the part of a conf.FileMark that the origin stores.
type fileID struct {
	Inode uint64 `json:"inode"`
	Born  int64  `json:"born"` // creation time in Unix nanoseconds; 0 if the file system records none
}

// idOf returns the zero value for a missing file.
func idOf(file string) fileID { return idFrom(markOf(file)) }

func markOf(file string) conf.FileMark {
	m, _ := conf.MarkOf(file)
	return m
}

func idFrom(m conf.FileMark) (id fileID) {
	if id.Inode = m.Inode; !m.Born.IsZero() {
		id.Born = m.Born.UnixNano()
	}
	return id
}

// showsCopy reports whether a file that has stored id, and now has the mark own, is not the original. If the file system
// cannot tell, it counts as the original: otherwise a single machine would wait for a confirmation at every start.
func (id fileID) showsCopy(own conf.FileMark, renumbered bool) bool {
	cannotTell := renumbered && own.BornIn1970() && id.Born == 0
	return id != idFrom(own) && !cannotTell
}

// copiedPart returns the directory of the sentinel or the node if it is a copy, or else "".
func copiedPart(dir string) string {
	switch node := componentDir(dir, conf.Node); {
	case sentinelIsCopy(dir):
		return componentDir(dir, conf.Sentinel)
	case backend.IsCopy(node) && recall(dir).groupID != "": // after reset-group-id, a copy is a group of its own
		return node
	}
	return ""
}

// sentinelIsCopy reports whether the sentinel's directory is a copy.
func sentinelIsCopy(dir string) bool {
	if o := readOrigin(dir); o.File != (fileID{}) {
		return o.Copied || o.File.showsCopy(markOf(originFile(dir)), backend.RenumbersInodes())
	}
	return timesShowCopy(dir, time.Now())
}

// timesShowCopy reports whether the sentinel's directory of an earlier release is a copy that has not run yet.
// One that has run, as after a move to another disk, has long acknowledged writes, and holding it would only
// turn an upgrade into an outage.
//
// A copy that preserves times has files that were modified before they were created. Any other has a raft log
// that is younger than all that the node wrote, although a node writes when its sentinel gives it a role.
func timesShowCopy(dir string, now time.Time) bool {
	born := idOf(raftLog(dir)).Born
	switch {
	case born > now.UnixNano(): // the clock was set back, so the times prove nothing
		return false
	case predatesCreation(raftLog(dir)) && predatesCreation(filepath.Join(componentDir(dir, conf.Sentinel), "sentinel-id")):
		return true
	}
	return recall(dir).groupID != "" && lastWrite(componentDir(dir, conf.Node), File(dir, conf.Node)).UnixNano() < born
}

// predatesCreation reports whether a file was last modified before it was created.
func predatesCreation(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.ModTime().UnixNano() < idOf(file).Born
}

// lastWrite returns when a file below dir was last modified, apart from except and its copy.
func lastWrite(dir, except string) (last time.Time) {
	filepath.WalkDir(dir+"/", func(file string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasPrefix(file, except) {
			return nil
		}
		if info, err := e.Info(); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
		return nil
	})
	return last
}
