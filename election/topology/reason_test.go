package topology

import "testing"

func TestCodesOfReasonsThatCameWithoutOne(t *testing.T) {
	for reason, want := range map[string]ReasonCode{
		"":                          "",
		"planned switchover to b:1": "",
		"planned switchover to b:1, because the master is shutting down":                                        MasterShutdown,
		"writes wait: write-acks is 1, and only 0 replicas are up":                                              WritesWait,
		"the disk of the master a:1 fails (full); b:1 takes over":                                               DiskTakeover,
		"the disk of the master a:1 fails (full), and no other node can take over":                              MasterDisk,
		"replica disks are failing: b:1 (full). Free space there":                                               ReplicaDisks,
		"the master a:1 runs a script that does not end; another node takes over":                               ScriptTakeover,
		"Once the others stop, these take over automatically; SENTINEL FAILOVER g FORCE takes over immediately": NeedsOperator,
	} {
		if got := (&Topology{Reason: reason}).Code(); got != want {
			t.Errorf("%q: got %q, want %q", reason, got, want)
		}
	}
}

func TestSentCodeOutranksTheText(t *testing.T) {
	got, err := Unmarshal([]byte(`{"reason":"writes wait for you","reason_code":"needs-operator"}`))
	if err != nil || got.Code() != NeedsOperator {
		t.Errorf("got %+v, %v", got, err)
	}
}
