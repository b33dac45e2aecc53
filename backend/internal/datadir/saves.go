package datadir

import (
	"path/filepath"

	"holdfast/conf"
)

// Saves records the latest group-wide ACL SAVE and CONFIG REWRITE that this node has applied to its
// own files.
type Saves struct {
	Group   string           `json:"group"`   // the group's id
	Serials map[string]int64 `json:"serials"` // serial numbers of the latest ACL SAVE and CONFIG REWRITE applied here, by kind of save
}

const savesFile = "saves"

// ReadSaves reads dir/saves. If that file is missing or damaged, the result is empty, so the node
// repeats the group's ACL SAVE and CONFIG REWRITE.
func ReadSaves(dir string) Saves {
	var s Saves
	if conf.ReadCheckedJSON(filepath.Join(dir, savesFile), &s) != nil || s.Serials == nil {
		return Saves{Serials: map[string]int64{}}
	}
	return s
}

// Write durably stores s in the file dir/saves.
func (s Saves) Write(dir string) error {
	return conf.WriteAtomic(filepath.Join(dir, savesFile), conf.CheckedJSON(s), 0o600)
}
