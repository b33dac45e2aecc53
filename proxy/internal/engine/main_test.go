package engine

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallelism(8)
	m.Run()
}
