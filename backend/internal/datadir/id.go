package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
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
	ID string `json:"id"`
	Mark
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
	case f.Mark != own:
		return "", ErrCopied
	}
	return f.ID, nil
}

// NewID gives dir a new persistent node ID. If the id cannot be stored, NewID returns it with the
// error. The node may use it nevertheless, but only until the process ends.
func NewID(dir string) (string, error) {
	b := make([]byte, idBytes)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	id := hex.EncodeToString(b)
	err := Write(filepath.Join(dir, IDFile), func(m Mark) any { return idFile{id, m} })
	if err != nil {
		err = fmt.Errorf("cannot write the node-id file: %w", err)
	}
	return id, err
}
