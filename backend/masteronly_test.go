package backend_test

import "testing"

// A proxy gets a refusal, not an error or the replica's own answer, and so asks the next master.
func TestReplicaRefusesQuestionsForTheMaster(t *testing.T) {
	t.Parallel()
	replica := found(t, 2, 1)[1]
	for _, request := range []string{"WAIT 1 0", "WAITAOF 0 1 0", "HOLDFAST LASTID s", "HOLDFAST HEAD", "ACL SAVE", "CONFIG REWRITE"} {
		w := replica.wire()
		w.command("HOLDFAST HELLO 1 PROXY", request)
		w.Through("+hfx\r\n+READONLY\r\n")
	}
}
