// Package archives tests that this build opens the data directories and backups of every release. It runs no old
// program: testdata/README.md describes the archives that take their place.
package archives

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
