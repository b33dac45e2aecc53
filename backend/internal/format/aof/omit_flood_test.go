package aof

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

func TestFloodHasOnlyCompleteUnitsOfOneMessage(t *testing.T) {
	encode := func(commands string) (b []byte) {
		for command := range strings.SplitSeq(commands, ",") {
			b = resp.AppendCommand(b, strings.Fields(command)...)
		}
		return b
	}
	const message = "MULTI,PUBLISH c m,PING hf:mark:link:7::1,EXEC"
	one, two := len(encode(message)), encode(message+","+message)
	for cut := range len(two) + 1 {
		if got, want := floodSize(two[:cut]), cut/one*one; got != want {
			t.Errorf("of %d bytes, %d count as a flood, want %d", cut, got, want)
		}
	}
	for _, other := range []string{
		"SET k v",
		"MULTI,SET k v,PING hf:mark:link:7:+OK,EXEC",
		"MULTI,PUBLISH c m,DEL k,EXEC",
		"MULTI,PUBLISH c m,PING hf:setup:g:x,EXEC",
		"MULTI,PUBLISH c m,PING hf:mark:link:7::1,DEL k,EXEC",
	} {
		if got := floodSize(encode(message + "," + other + "," + message)); got != one {
			t.Errorf("before %q, %d bytes count as a flood, want %d", other, got, one)
		}
	}
}
