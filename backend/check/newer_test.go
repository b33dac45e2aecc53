package check_test

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/check"
)

const snapshotEnd = "\xff\x00\x00\x00\x00\x00\x00\x00\x00"

func TestUnsupportedIsNotCorrupt(t *testing.T) {
	name := write(t, filepath.Join(t.TempDir(), "array"), []byte("REDIS0014\x1c\x01k\x00"+snapshotEnd))
	_, asRDB := check.RDB(name, nil)
	_, asAOF := check.AOF(name, check.AOFOptions{Fix: true})
	for _, err := range []error{asRDB, asAOF} {
		if err == nil || errors.Is(err, check.ErrBroken) || !strings.Contains(err.Error(), `key "k" in database 0 holds an array`) {
			t.Errorf("got %v", err)
		}
	}
}

func TestSkippedDataIsReported(t *testing.T) {
	name := write(t, filepath.Join(t.TempDir(), "module"), []byte("VALKEY080\xf7\x01\x02\x02\x00\x00\x01k\x01v"+snapshotEnd))
	r, err := check.RDB(name, nil)
	if err != nil || r.Keys != 1 || len(r.Warnings) != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	var warnings []string
	keys, err := check.Rehearse(t.Context(), name, nil, func(w string) { warnings = append(warnings, w) })
	if err != nil || keys != 1 || !slices.Equal(warnings, r.Warnings) {
		t.Errorf("%d keys, %q, %v", keys, warnings, err)
	}
}
