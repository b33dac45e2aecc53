// Package fsync makes changes to a directory durable.
package fsync

import (
	"errors"
	"os"
)

// Dir makes file creations, renames and removals in dir durable.
func Dir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
