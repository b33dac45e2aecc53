package storage

import (
	"os"
	"slices"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The master crashes after it has acknowledged a write alone, and one replica returns before it. That replica
// lacks a write that the other has confirmed. Otherwise it could be the last holder, which need not wait for the other.
func TestALoweredGroupWaitsForItsMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for name, keepsFiles := range map[string]bool{"it returns with its files": true, "it returns without them": false} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			g := newNomads(t, client.Options{}, []string{"appendonly yes"}, nil)
			master := g.whole()
			replicas := slices.DeleteFunc(slices.Clone(g.nodes), func(n *harness.Service) bool { return n == master })
			g.awaitField("holdfast_write_acks", func(n int) bool { return n == 1 }, master)
			g.stop(replicas[0])
			g.write(master, "shared", "kept")
			g.stop(replicas[1])
			g.write(master, "alone", "kept")
			master.Kill()

			replicas[0].Start(t)
			g.awaitReason("waiting for the last master, " + harness.Local(master.Port))
			g.awaitReason("FORCE")
			if !keepsFiles {
				if err := os.RemoveAll(master.Dir()); err != nil {
					t.Fatal(err)
				}
			}
			if master.Start(t); keepsFiles {
				g.servingAmong(master)
			} else {
				g.awaitReason("has returned without proof")
			}
			replicas[1].Start(t)
			g.whole()
			g.reads("shared", "kept")
			if !keepsFiles {
				g.sentinels[0].AwaitLog(t, "+possible-loss")
				return
			}
			g.reads("alone", "kept")
			if harness.CheckContains(g.sentinels[0].Log, "+possible-loss") == nil {
				t.Error("a loss was announced")
			}
		})
	}
}
