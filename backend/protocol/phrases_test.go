package protocol

import (
	"maps"
	"strings"
	"testing"
	"time"
)

// Released components write or search for these texts, so none may change.
func TestPhrasesAreThoseOfTheReleases(t *testing.T) {
	for got, want := range map[string]string{
		PhraseExecuting:      "executing here",
		PhraseExpectsTLS:     "ERR this port expects TLS",
		PhraseNotByProxy:     "not possible through a proxy",
		PhraseFirstSet:       "first set ",
		PhraseUnknownRequest: "ERR unknown request",
		PhraseMaybeDone:      "may have been carried out",
		PhraseNoSuchMember:   "ERR no sentinel ",
		PhraseUnknownCall:    "does not know the call",
		PhraseNotLeader:      "NOTLEADER this sentinel does not lead",
		PhraseReplicaOf:      "NOTMASTER this node is a replica of ",
		PhraseBootstrap:      "BOOTSTRAP this machine of group %s waits for the peers %s",
		PhraseBootstrapAs:    " as %s",
		FencedText:           "FENCED the floating address has moved since these clients connected",
		SessionEndedText:     "FENCED the proxy was silent for so long that its clients may have left",
		AcceptsIP:            " (the leader also accepts the node's IP address)",
		PhraseWritesWait:     "writes wait",
		PhraseMasterDisk:     "the disk of the master ",
		PhraseReplicaDisks:   "replica disks are failing",
		PhraseTakesOver:      " takes over",
		PhraseShutdown:       ", because the master is shutting down",
		PhraseForce:          " FORCE",
		PhraseStandbyIs:      "the standby is ",
		PhraseSeeStatus:      "holdfast status",
		PhraseMachine:        "the machine %s cannot take",
		PhraseSentinel:       "from sentinel %s: ",
		PhraseReplica:        "the replica %s, ",
		PhraseProxy:          "proxy %s",
		PhraseInZone:         " in zone %q",
		PhraseGoneSince:      " (gone since %s UTC)",
	} {
		if got != want {
			t.Errorf("the phrase %q has become %q", want, got)
		}
	}
}

func TestSubjectsOfOldAndNewNotices(t *testing.T) {
	gone := Condition{Kind: "proxy-gone", Text: `no sentinel hears proxy a:1 (gone since 2026-01-02 03:04:05 UTC), proxy [::1]:2 in zone "x y" (gone since 2026-01-02 03:04:06 UTC); start each`}
	for c, want := range map[Condition]string{
		gone: "a:1 [::1]:2",
		{Kind: "floating-address", Text: "the machine a cannot take the floating address b: start its proxy"}:       "a",
		{Kind: "floating-address", Text: "the machine a could not wake its clients"}:                                "",
		{Kind: "sentinel-unreachable", Text: "cannot get the topology from sentinel a:1: check that it is running"}: "a:1",
		{Kind: "replica-unreachable", Text: "reads avoid the replica a:1, which does not answer"}:                   "a:1",
		{Kind: "replica-unreachable", Text: "unlike the replica a:1, these are silent", Subject: "b:1 c:1"}:         "b:1 c:1",
	} {
		if got := strings.Join(c.Subjects(), " "); got != want {
			t.Errorf("%s: got %q, want %q", c.Text, got, want)
		}
	}
	if at := maps.Collect(gone.GoneProxies)["[::1]:2"]; !at.Equal(time.Date(2026, 1, 2, 3, 4, 6, 0, time.UTC)) {
		t.Errorf("the second proxy is gone since %v", at)
	}
}
