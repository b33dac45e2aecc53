package rdb

import (
	"io"

	"holdfast/backend/internal/store"
)

// Only this package's tests need these.

// Load is LoadUnder without hooks.
func Load(in io.Reader, into *store.Store) (Info, error) {
	return LoadUnder(in, into, Watch{})
}
