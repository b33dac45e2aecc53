package backend_test

import "testing"

// A proxy that was frozen during a switchover may send a fresh read before it learns of the new master.
func TestDemotedMasterAnswersNoReadOnItsOldLinks(t *testing.T) {
	t.Parallel()
	old := begin(t, t.TempDir(), "--managed", "yes").loadedAsMember()
	old.leadAlone(1)
	old.must("SET k outdated")
	link := func(id string) *fedStandby {
		c := old.dialLines()
		c.Write([]byte("HOLDFAST HELLO 1 PROXY\r\nHOLDFAST LINK " + id + "\r\nECHO linked\r\n"))
		c.until("linked")
		return c
	}
	before := link("before")
	next := begin(t, t.TempDir(), "--managed", "yes").loadedAsMember() // it has no role, and sends nothing
	old.followIn(2, next)
	for c, want := range map[*fedStandby]string{before: "READONLY", link("after"): "outdated"} {
		c.Write([]byte("GET k\r\n"))
		c.until(want)
	}
}
