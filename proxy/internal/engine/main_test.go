package engine

import (
	"flag"
	"testing"

	"holdfast/backend/netio/testkit"
)

func TestMain(m *testing.M) {
	// Many tests wait two seconds for a Redis Cluster to start. The race detector, which runs with -short, keeps
	// the CPUs busy with fewer tests.
	if flag.Parse(); testing.Short() {
		testkit.SetParallelism(8)
	} else {
		testkit.SetParallelism(14)
	}
	m.Run()
}
