// Package compat tests that a node and a proxy behave like one Redis server, by comparing them
// with redis-server and by running real clients.
package compat

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

// noFailover is for tests that an unplanned failover would fail: a node that stalls on a busy machine is not
// considered down. It must come after harness.Fast.
const noFailover = "--down-after-milliseconds 10000 "

func TestMain(m *testing.M) { harness.Main(m) }
