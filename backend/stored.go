package backend

import (
	"errors"

	"holdfast/backend/internal/datadir"
)

// IsCopy reports whether a node's dir was copied or restored from a backup, and no node has run in it since.
func IsCopy(dir string) bool {
	_, err := datadir.ReadID(dir)
	return errors.Is(err, datadir.ErrCopied)
}

// StoredGroup returns the ID of the group and the addresses of its sentinels, as the node in dir last knew
// them. What the node has not stored, or cannot be read, is empty.
func StoredGroup(dir string) (id string, sentinels []string) {
	p, _, _ := datadir.ReadPromise(dir)
	if l, _ := datadir.ReadSentinels(dir); l.Group == p.Group {
		sentinels = l.Addrs
	}
	return p.Group, sentinels
}
