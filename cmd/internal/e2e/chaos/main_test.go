// Package chaos tests a group under load while processes, disks and networks fail. Many of its
// tests need root, to create network namespaces, mounts and cgroups.
package chaos

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
