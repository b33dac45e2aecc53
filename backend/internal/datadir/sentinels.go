package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"holdfast/conf"
)

// Sentinels lists the addresses of a group's sentinels. They send the list to every node, and the node
// keeps it in dir/sentinels, so that it can contact them if they cannot find it.
type Sentinels struct {
	Group string   `json:"group"` // the group's id
	Name  string   `json:"name"`
	Addrs []string `json:"sentinels"` // host:port
}

// SentinelsFile is the name of the file in a node's data directory that stores the sentinels'
// addresses.
const SentinelsFile = "sentinels"

// ReadSentinels reads dir/sentinels. The list is empty if the file is missing or cannot be read.
func ReadSentinels(dir string) (*Sentinels, error) {
	l := new(Sentinels)
	err := conf.ReadCheckedJSON(filepath.Join(dir, SentinelsFile), l)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return new(Sentinels), err
	}
	return l, nil
}

// Write stores the list in dir, durably.
func (l *Sentinels) Write(dir string) error {
	return conf.WriteAtomic(filepath.Join(dir, SentinelsFile), conf.CheckedJSON(l), 0o600)
}
