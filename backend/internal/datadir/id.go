package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"holdfast/conf"
)

// IDFile is the name of the file in a node's dir that holds its persistent ID.
const IDFile = "node-id"

const idBytes = 20

// Reasons why a directory has no usable node ID.
var (
	ErrNoID   = errors.New("there is no node-id yet in the data directory")
	ErrCopied = errors.New("the node-id file was copied from another node")
)

type idFile struct {
	ID    string `json:"id"`
	Doubt *Doubt `json:"doubt,omitempty"` // earlier releases ignore it
	Mark
}

// Doubt is the replication position of data that was copied from a running node.
type Doubt struct {
	Unloaded bool   `json:"unloaded,omitempty"` // the position is not known yet
	Epoch    uint64 `json:"epoch"`
	Offset   uint64 `json:"offset"`
}

// ReadDoubt returns the Doubt that is stored with the node ID in dir, or nil.
func ReadDoubt(dir string) *Doubt {
	var f idFile
	if conf.ReadCheckedJSON(filepath.Join(dir, IDFile), &f) != nil {
		return nil
	}
	return f.Doubt
}

// ReadID returns the persistent ID of the node that dir belongs to. The error is ErrNoID if there is
// none yet, ErrCopied if the file was copied from another node, and any other error if it cannot be
// read.
func ReadID(dir string) (string, error) {
	var f idFile
	own, err := Read(filepath.Join(dir, IDFile), &f)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", ErrNoID
	case err != nil:
		return "", err
	case len(f.ID) != 2*idBytes:
		return "", fmt.Errorf("%s does not contain an ID of %d hexadecimal digits", filepath.Join(dir, IDFile), 2*idBytes)
	case f.ShowsCopy(own):
		return "", ErrCopied
	}
	return f.ID, nil
}

// NewID returns a random node ID.
func NewID() string {
	b := make([]byte, idBytes)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	return hex.EncodeToString(b)
}

// WriteID durably stores the node ID in dir. doubt may be nil.
func WriteID(dir, id string, doubt *Doubt) error {
	if err := Write(filepath.Join(dir, IDFile), func(m Mark) any { return idFile{id, doubt, m} }); err != nil {
		return fmt.Errorf("cannot write the node-id file: %w", err)
	}
	return nil
}
