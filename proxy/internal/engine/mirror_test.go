package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// A connection gets its settings back on the next master, also if a reload came between.
func TestMirrorRestoresSettings(t *testing.T) {
	for sent, want := range map[string]string{
		"TRACKING on, TRACKING off":                              "",
		"NO-TOUCH on, NO-TOUCH off":                              "",
		"NO-TOUCH on, TRACKING on noloop":                        "TRACKING ON NOLOOP, NO-TOUCH ON",
		"TRACKING on bcast prefix b, TRACKING on bcast prefix a": "TRACKING ON BCAST PREFIX a PREFIX b",
		"TRACKING on bcast, TRACKING on bcast prefix a":          "TRACKING ON BCAST PREFIX a, TRACKING ON BCAST",
		"TRACKING on optin, CACHING yes, ID":                     "TRACKING ON OPTIN, CACHING YES",
		"TRACKING on optout, CACHING no":                         "TRACKING ON OPTOUT, CACHING NO",
	} {
		nq, next := &nodeQueue{mirror: &mirror{}}, &mirror{}
		for request := range strings.SplitSeq(sent, ", ") {
			frame := resp.AppendCommand(nil, strings.Fields("CLIENT "+request)...)
			cmd, on := command.Find(argumentsOf(frame)), strings.Contains(request, " on")
			if cmd == trackingCommand || cmd == noTouchCommand {
				nq.noteSetting(cmd, frame, on, nil, ok)
				nq.noteSetting(cmd, frame, !on, nil, errSyntax)
			}
			nq.mirror.tracking.noteCaching(cmd, ok)
		}
		next.adopt(nq.mirror.save())
		var got []string
		eachRequest(new(resp.Requests), slices.Concat(append(next.settings(), next.tracking.cachingRequest())...), func(args [][]byte, _ []byte) {
			got = append(got, strings.Join(copyArgs(args[1:]), " "))
		})
		if strings.Join(got, ", ") != want || next.any() != (want != "") {
			t.Errorf("%s: restored with %q, want %q", sent, got, want)
		}
	}
}

func TestFlushIsOwedToRESP2(t *testing.T) {
	var tr tracking
	if tr.flush(3) || tr.flushOwed {
		t.Error("a client without tracking is told to flush")
	}
	tr.set(true, trackingMode{}.request(), nil)
	if tr.flush(2) || !tr.flushOwed || !tr.flush(3) || tr.flushOwed {
		t.Errorf("the flush does not wait for RESP3: %+v", tr)
	}
	if tr.set(true, trackingMode{}.request(), &redirection{}); !tr.flush(2) {
		t.Error("a REDIRECT target is not told to flush")
	}
}
