// Package failover tests what clients see while the master or the sentinels change.
package failover

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
