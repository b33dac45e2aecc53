package backend_test

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

// fragment leaves a tenth of 20 MB of keys, spread over all their pages.
func fragment(t *testing.T, p *process) {
	t.Helper()
	p.must("FLUSHALL")
	if _, err := ask(t, p.data, "EVAL", `for i = 1, 2e4 do redis.call('setrange', i, 950, i) end
		for i = 1, 2e4 do if i % 10 > 0 then redis.call('del', i) end end`, "0"); err != nil {
		t.Fatal(err)
	}
}

func TestActiveDefragAndPurge(t *testing.T) {
	testkit.Long(t)
	m, r := begin(t, t.TempDir(), "--activedefrag", "no"), begin(t, t.TempDir())
	r.follows(m)
	compacted := func(p *process) func() bool {
		return func() bool {
			return infoInt(t, p, "allocator_frag_bytes") < 5*mb && infoInt(t, p, "active_defrag_key_hits") > 1000 && infoInt(t, p, "active_defrag_running") == 0
		}
	}
	for _, command := range []string{"MEMORY PURGE", "CONFIG SET activedefrag yes"} {
		m.must("CONFIG RESETSTAT")
		r.must("CONFIG RESETSTAT")
		fragment(t, m)
		digest := m.must("DEBUG DIGEST").Text
		testkit.Eventually(t, "the replica compacts by default", compacted(r))
		if infoInt(t, m, "active_defrag_hits") != 0 || infoInt(t, m, "allocator_frag_bytes") < 8*mb {
			t.Error("the master has compacted without activedefrag")
		}
		m.must(command)
		testkit.Eventually(t, "the master compacts after "+command, compacted(m))
		if m.must("DEBUG DIGEST").Text != digest || r.must("DEBUG DIGEST").Text != digest {
			t.Error("compaction has changed the data")
		}
	}
}
