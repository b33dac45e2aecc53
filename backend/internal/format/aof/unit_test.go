package aof_test

import (
	"bytes"
	"slices"
	"testing"

	"holdfast/backend/internal/format/aof"
)

// A SELECT counts as a write for the backup, although Commands omits it.
func TestUnitsTellOfASelect(t *testing.T) {
	t.Parallel()
	file := commands("SELECT 0", "DEL a", "MULTI", "SELECT 1", "DEL b", "EXEC", "PING")
	var got []bool
	err := aof.Units(bytes.NewReader(file), 0, func(u *aof.Unit) error {
		got = append(got, u.Selects)
		return nil
	})
	if want := []bool{true, false, true, false}; err != nil || !slices.Equal(got, want) {
		t.Errorf("Selects is %v, want %v; error: %v", got, want, err)
	}
}
