// Package backends tests every feature of the proxy in front of every back end, across the back end's events.
//
// A setup starts a backEnd and its proxies, which together are an endpoint. The backEnd lists the events that can
// happen to it. Two tests use these descriptions:
//
//   - TestFeatures plays each row of the table features against each back end, and compares the outcomes with the
//     table "Back ends" in docs/guarantees.md.
//   - TestSessions compares random client sessions with those of an undisturbed server.
//
// To cover a feature, add a row to features. To cover an event, add it to the events of a backEnd.
package backends

import (
	"flag"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

var patience = flag.Duration("backends.patience", time.Minute, "how long a client waits for a reply")

func TestMain(m *testing.M) { harness.Main(m) }
