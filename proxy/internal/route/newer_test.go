package route

import (
	"bytes"
	"testing"

	"holdfast/backend/command"
)

func TestNewerReads(t *testing.T) {
	for _, cmd := range command.All {
		if cmd.Has(command.ReadOnly) && cmd.NewerThan("7.2") && NewerReadTest(cmd) == nil {
			t.Errorf("%s could be sent to a replica that does not know it", cmd.Full)
		}
	}
	for request, want := range map[string]bool{
		"GET k": false, "DIGEST k": true, "BITCOUNT k 1 2": false, "BITCOUNT k 1": true, "HSCAN k 0": false,
		"HSCAN k 0 NoValues": true, "ZSCAN k 0 NOSCORES": true, "XREAD STREAMS k 0": false, "XREAD STREAMS k +": true,
	} {
		args := bytes.Fields([]byte(request))
		test := NewerReadTest(command.Find(args))
		if got := test != nil && test(args); got != want {
			t.Errorf("%s: got %v, want %v", request, got, want)
		}
	}
}
