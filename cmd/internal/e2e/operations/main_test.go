// Package operations tests what an operator does: configuration, security, monitoring,
// reloads, upgrades, packaging, and the procedures in the manual.
package operations

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
