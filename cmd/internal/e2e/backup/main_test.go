// Package backup tests the continuous backup with real processes and a real S3 server.
//
// Clients record every write in a history, from which the test computes each state that the group has had.
// Events then disturb the group, its clocks and its store, and make copies of the group and of the store.
// Whatever `holdfast backup restore` writes is read by an independent RDB parser, and must equal the state after a
// prefix of the history: the one that was asked for.
//
// The generator drops packets in a network namespace of its own, so it needs root. A seed fixes its events, but
// not the timing of the processes.
package backup

import (
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
