// Package compat tests that a node and a proxy behave like one Redis server, by comparing them
// with redis-server and by running real clients.
package compat

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
