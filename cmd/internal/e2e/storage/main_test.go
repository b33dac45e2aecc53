// Package storage tests persistence, crash recovery, resynchronization and memory limits.
package storage

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
