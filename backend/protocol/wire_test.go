package protocol

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/resp"
)

// wire returns the bytes of a message that is written with | for each line's end.
func wire(text string) string { return strings.ReplaceAll(text, "|", "\r\n") }

func value(t *testing.T, text string) resp.Value {
	t.Helper()
	v, err := resp.Parse([]byte(wire(text)))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func same(t *testing.T, what string, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s:\n got %+v\nwant %+v", what, got, want)
	}
}

// These replies were recorded from a node of the first release, which knows neither capabilities nor
// persistent IDs. The ids are shortened.
const (
	releasedHello = "*14|$7|version|:1|$6|run-id|$2|r1|$12|control-port|:33101|$4|role|$6|master|$7|managed|:0|$5|group|$0||$7|process|$1|p|"
	releasedSeal  = "*10|$6|run-id|$2|r1|$11|incarnation|$2|i1|$14|promised-epoch|:3|$10|data-epoch|:0|$6|offset|:0|"
	releasedProbe = "*40|$6|run-id|$2|r1|$11|incarnation|$2|i1|$5|group|$1|g|$14|promised-epoch|:3|$10|data-epoch|:2|$6|offset|:77|" +
		"$4|role|$6|master|$7|serving|:1|$6|replid|$1|x|$11|master-addr|$0||$4|link|$4|none|$8|priority|:100|$7|loading|:0|$10|write-acks|:1|" +
		"$15|holders-version|:5|$15|holders-pending|:6|$13|holders-ready|:1|$5|nonce|$1|n|$4|addr|$6|:23101|" +
		"$8|replicas|*1|*6|$3|h:2|$2|r2|$2|i2|:70|$6|online|:12|"
)

// These are the replies of the current release.
const (
	hello = "*20|$7|version|:1|$6|run-id|$2|r1|$12|control-port|:33101|$4|role|$4|none|$7|managed|:1|$5|group|$1|g|$7|process|$1|p|" +
		"$4|capa|$196|founding endscript sentinels shared watch rename progress nodes lastid saves settings release resyncs fieldexpiry redirects fresh pipelines user cursors expired login zones 0.3.0 0.4.0 0.5.0 0.6.0|$7|node-id|$2|n1|$10|scan-order|$2|77|"
	probe = "*58|$6|run-id|$2|r1|$11|incarnation|$2|i1|$5|group|$1|g|$14|promised-epoch|:3|$10|data-epoch|:2|$6|offset|:77|" +
		"$4|role|$7|replica|$7|serving|:0|$6|replid|$1|x|$11|master-addr|$3|h:1|$4|link|$2|up|$8|priority|:100|$7|loading|:0|$10|write-acks|:1|" +
		"$15|holders-version|:5|$15|holders-pending|:6|$13|holders-ready|:1|$5|nonce|$1|n|$4|addr|$6|:23101|$7|node-id|$2|n1|$8|founding|$2|f1|" +
		"$7|holders|$7|77:1:i2|$14|endless-script|$3|sha|$20|endless-script-wrote|:1|" +
		"$10|disk-fault|$4|full|$17|disk-stops-writes|:1|$11|disk-proved|:2415|$11|disk-failed|:-1|$8|replicas|*1|*6|$3|h:2|$2|r2|$2|i2|:70|$6|online|:12|"
)

func TestHelloReply(t *testing.T) {
	old, err := ParseHelloReply(value(t, releasedHello))
	same(t, "of the first release", old, HelloReply{RunID: "r1", ControlPort: 33101, Role: RoleMaster, Process: "p"})
	same(t, "error", err, nil)
	if old.Can(CapFounding) || old.Can("") {
		t.Error("a node that names no capabilities has one")
	}
	h := HelloReply{RunID: "r1", ControlPort: 33101, Role: RoleNone, Managed: true, Group: "g", Process: "p", Capabilities: AllCapabilities(), NodeID: "n1", ScanOrder: "77"}
	same(t, "sent", string(h.AppendTo([]byte("+OK\r\n"))), wire("+OK|"+hello))
	got, err := ParseHelloReply(value(t, hello))
	same(t, "read", got, h)
	same(t, "error", err, nil)
	if !got.Can(CapFounding) || !got.Can(CapRename) || got.Can("found") {
		t.Errorf("capabilities %q are not understood", got.Capabilities)
	}
}

func TestSealReply(t *testing.T) {
	s := SealReply{RunID: "r1", Incarnation: "i1", Promised: 3}
	same(t, "sent", string(s.AppendTo(nil)), wire(releasedSeal))
	got, err := ParseSealReply(value(t, releasedSeal))
	same(t, "read", got, s)
	same(t, "error", err, nil)
}

func TestSealReplySaysHowLongTheNodeWasQuiet(t *testing.T) {
	s := SealReply{Quiet: 1500*time.Millisecond + 999*time.Microsecond}
	v, _ := resp.Parse(s.AppendTo(nil))
	got, err := ParseSealReply(v)
	same(t, "rounded down", got.Quiet, 1500*time.Millisecond)
	same(t, "error", err, nil)
}

func TestBothRepliesSayThatDataDiffers(t *testing.T) {
	p := ProbeReply{SealReply: SealReply{Differs: true}}
	for _, sent := range [][]byte{p.AppendTo(nil), p.SealReply.AppendTo(nil)} {
		got, err := ParseSealReply(value(t, string(sent)))
		same(t, "read", got, p.SealReply)
		same(t, "error", err, nil)
	}
}

func TestProbeReply(t *testing.T) {
	old, err := ParseProbeReply(value(t, releasedProbe))
	same(t, "error", err, nil)
	same(t, "of the first release", old, &ProbeReply{
		SealReply: SealReply{RunID: "r1", Incarnation: "i1", Promised: 3, DataEpoch: 2, Offset: 77},
		Group:     "g", Role: RoleMaster, Serving: true, ReplID: "x", Link: LinkNone, Priority: 100, WriteAcks: 1,
		HoldersVersion: 5, HoldersPending: 6, HoldersReady: true, Nonce: "n", Addr: ":23101",
		Replicas: []Replica{{Addr: "h:2", RunID: "r2", Incarnation: "i2", Acked: 70, State: StateOnline, Lag: 12}},
	})
	p := &ProbeReply{
		SealReply: old.SealReply, Group: "g", Role: RoleReplica, ReplID: "x", MasterAddr: "h:1", Link: LinkUp, Priority: 100, WriteAcks: 1,
		HoldersVersion: 5, HoldersPending: 6, HoldersReady: true, Nonce: "n", Addr: ":23101", NodeID: "n1", Founding: "f1",
		Holders: "77:1:i2", TellHolders: true, Script: "sha", ScriptWrote: true,
		Disk: Disk{Known: true, Fault: "full", Stops: true, Proved: 2415 * time.Millisecond, Failed: -time.Millisecond}, Replicas: old.Replicas,
	}
	same(t, "sent", string(p.AppendTo(nil)), wire(probe))
	got, err := ParseProbeReply(value(t, probe))
	same(t, "read", got, p)
	same(t, "error", err, nil)
}

// An incomplete reply is an error. Unknown fields are skipped.
func TestIncompleteAnswers(t *testing.T) {
	whole := value(t, releasedProbe)
	for i := 0; i < len(whole.Elems)-2; i += 2 {
		part := resp.Value{Kind: '*', Elems: slices.Concat(whole.Elems[:i], whole.Elems[i+2:])}
		name := whole.Elems[i].Text
		if _, err := ParseProbeReply(part); name != "write-acks" && (err == nil || !strings.Contains(err.Error(), name)) {
			t.Errorf("without %s: %v", name, err)
		}
	}
	for _, text := range []string{"*0|", "+OK|", "*2|$6|run-id|$2|r1|", strings.Replace(releasedSeal, ":3", "$1|x", 1), strings.Replace(releasedSeal, ":3", ":-1", 1)} {
		if s, err := ParseSealReply(value(t, text)); err == nil {
			t.Errorf("%s was taken for an answer to SEAL: %+v", text, s)
		}
	}
	if _, err := ParseProbeReply(value(t, strings.Replace(releasedProbe, "*6|$3|h:2|$2|r2|$2|i2|:70|$6|online|:12|", "*1|$3|h:2|", 1))); err == nil {
		t.Error("a replica with one field was accepted")
	}
	more, err := ParseSealReply(value(t, "*12|$6|unseen|*1|:1|"+strings.TrimPrefix(releasedSeal, "*10|")))
	same(t, "with a field of a later release", more, SealReply{RunID: "r1", Incarnation: "i1", Promised: 3})
	same(t, "error", err, nil)
}

func TestFrames(t *testing.T) {
	at := Position{Epoch: 3, Offset: 1234567890123}
	for text, c := range map[string]struct {
		sent []byte
		read Frame
	}{
		">3|+hfp|:3|:1234567890123|":     {AppendNodePosition(nil, at), Frame{Kind: NodePosition, Position: at}},
		">4|+hfa|+r1|:3|:1234567890123|": {AppendReplicaConfirmed(nil, "r1", at), Frame{Kind: ReplicaConfirmed, RunID: []byte("r1"), Position: at}},
		">3|+hfw|:3|:1234567890123|":     {AppendStillBlocked(nil, at), Frame{Kind: StillBlocked, Position: at}},
		">3|+hfx|+READONLY|+You can't write against a read only replica.|": {
			AppendRefused(nil, "READONLY You can't write against a read only replica."),
			Frame{Kind: Refused, Code: []byte("READONLY"), Text: []byte("You can't write against a read only replica.")}},
		">2|+hfn|+NOACKS not confirmed|": {AppendUnconfirmed(nil, "NOACKS not confirmed"), Frame{Kind: Unconfirmed, Text: []byte("NOACKS not confirmed")}},
		">1|+hfs|":                       {AppendSlowScript(nil), Frame{Kind: SlowScript}},
	} {
		same(t, "sent", string(c.sent), wire(text))
		same(t, text, ParseFrame(c.sent), c.read)
		same(t, text+" with an element of a later release", ParseFrame([]byte(wire(text+":9|"))), c.read)
	}
	for _, text := range []string{">2|$10|invalidate|_|", ">3|+hfz|:1|:2|", ">3|$7|message|$1|c|$1|m|", ">0|", ">"} {
		if f := ParseFrame([]byte(wire(text))); f.Kind != NotNative {
			t.Errorf("%s was taken for %+v", text, f)
		}
	}
}

func TestFramesAllocateNothing(t *testing.T) {
	buffer := make([]byte, 0, 256)
	n := testing.AllocsPerRun(100, func() {
		b := AppendNodePosition(buffer, Position{1, 2})
		b = AppendReplicaConfirmed(b, "r1", Position{1, 2})
		if ParseFrame(b).Position.Offset != 2 {
			t.Fatal("wrong")
		}
	})
	if n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkParseNodePosition(b *testing.B) {
	frame := AppendNodePosition(nil, Position{3, 1234567890})
	for b.Loop() {
		if ParseFrame(frame).Kind != NodePosition {
			b.Fatal("wrong")
		}
	}
}

// Each line is a request that released versions send and accept.
func TestRequests(t *testing.T) {
	for line, r := range map[string]Request{
		"PROBE g 7 3 2":         {Command: Probe, Group: "g", Term: 7, Epoch: 3, HoldersVersion: 2},
		"PROBE g 7 3 2 n1 2000": {Command: Probe, Group: "g", Term: 7, Epoch: 3, HoldersVersion: 2, Lease: &Lease{"n1", 2 * time.Second}},
		"PROBE g 7 3 2  0":      {Command: Probe, Group: "g", Term: 7, Epoch: 3, HoldersVersion: 2, Lease: &Lease{}},
		"PROBE g 7 3 2 DISK":    {Command: Probe, Group: "g", Term: 7, Epoch: 3, HoldersVersion: 2, ProveDisk: true},
		"SEAL g 4":              {Command: Seal, Group: "g", Epoch: 4},
		"SEAL g 4 RENAME":       {Command: Seal, Group: "g", Epoch: 4, Rename: true},
		"PROMOTE g 4 r 6 1 i2 i3": {Command: Promote, Group: "g", Epoch: 4, RunID: "r", HoldersVersion: 6, N: 1,
			Members: []string{"i2", "i3"}},
		"FOLLOW g 4 ::1 7001":                  {Command: Follow, Group: "g", Epoch: 4, Host: "::1", Port: "7001"},
		"DRAIN g 4":                            {Command: Drain, Group: "g", Epoch: 4},
		"HOLDERS g 4 6 2 i2 i3":                {Command: Holders, Group: "g", Epoch: 4, HoldersVersion: 6, N: 2, Members: []string{"i2", "i3"}},
		"ENDSCRIPT g 4 STUCK":                  {Command: EndScript, Group: "g", Epoch: 4, Stuck: true},
		"ENDSCRIPT g 4":                        {Command: EndScript, Group: "g", Epoch: 4},
		"SENTINELS g mymaster h:1 h:2":         {Command: Sentinels, Group: "g", Name: "mymaster", Addrs: []string{"h:1", "h:2"}},
		"BY f1 SEAL g 4":                       {Command: Seal, Group: "g", Epoch: 4, Founding: "f1"},
		"BY f1 FORCE SEAL g 4":                 {Command: Seal, Group: "g", Epoch: 4, Founding: "f1", Force: true},
		"PROMOTE g 9223372036854775807 r 0 0 ": {Command: Promote, Group: "g", Epoch: 1<<63 - 1, RunID: "r", Members: []string{""}},
	} {
		same(t, "sent", strings.Join(r.Args(HelloReply{Capabilities: CapFounding}), " "), "HOLDFAST "+line)
		founding, force, rest := CutFounding(strings.Split(line, " "))
		got, err := ParseRequest(rest)
		got.Founding, got.Force = founding, force
		same(t, line, got, r)
		same(t, "error", err, nil)
	}
	r := Request{Command: Seal, Group: "g", Epoch: 4, Founding: "f1", Force: true}
	same(t, "to a node without foundings", r.Args(HelloReply{}), []string{"HOLDFAST", "SEAL", "g", "4"})
	for line, want := range map[string]string{
		"NONSENSE g":        "ERR unknown subcommand 'nonsense' of HOLDFAST on the control port",
		"SEAL g":            "ERR wrong number of arguments for 'holdfast|seal' command",
		"drain g 1 2":       "ERR wrong number of arguments for 'holdfast|drain' command",
		"SEAL g x":          `ERR HOLDFAST SEAL: "x" is not a number`,
		"PROBE g 1 1 0 n x": `ERR HOLDFAST PROBE: "x" is not a lease in milliseconds`,
	} {
		if _, err := ParseRequest(strings.Split(line, " ")); err == nil || err.Error() != want {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func words(line string) (args [][]byte) {
	for _, w := range strings.Split(line, " ")[2:] {
		args = append(args, []byte(w))
	}
	return args
}

func TestLinks(t *testing.T) {
	for line, c := range map[string]struct{ proxy, strong bool }{
		"HOLDFAST HELLO 1": {}, "HOLDFAST HELLO 1 PROXY": {true, false}, "HOLDFAST HELLO 1 PROXY STRONG": {true, true},
	} {
		same(t, "sent", strings.Join(HelloArgs(c.proxy, c.strong), " "), line)
		proxy, strong, err := ParseHelloArgs(words(line))
		if proxy != c.proxy || strong != c.strong || err != nil {
			t.Errorf("%s: %v, %v, %v", line, proxy, strong, err)
		}
	}
	for line, want := range map[string]string{
		"HOLDFAST HELLO 2":                "ERR this node speaks version 1 of the native protocol, not '2'",
		"HOLDFAST HELLO 1 STRONG":         "ERR syntax error: HOLDFAST HELLO 1 [PROXY [STRONG]]",
		"HOLDFAST HELLO 1 PROXY STRONG x": "ERR syntax error: HOLDFAST HELLO 1 [PROXY [STRONG]]",
	} {
		if _, _, err := ParseHelloArgs(words(line)); err == nil || err.Error() != want {
			t.Errorf("%s: %v", line, err)
		}
	}
	for line, shared := range map[string]bool{"HOLDFAST LINK aa11": false, "HOLDFAST LINK aa11 SHARED": true} {
		same(t, "sent", strings.Join(LinkArgs("aa11", shared), " "), line)
		if id, got, ok := ParseLinkArgs(words(line)); id != "aa11" || got != shared || !ok {
			t.Errorf("%s: %q, %v, %v", line, id, got, ok)
		}
	}
	for _, line := range []string{"HOLDFAST LINK A", "HOLDFAST LINK a x", "HOLDFAST LINK a SHARED x", "HOLDFAST LINK " + strings.Repeat("a", 65)} {
		if _, _, ok := ParseLinkArgs(words(line)); ok {
			t.Errorf("%s was accepted", line)
		}
	}
	l := LinkPos{ID: "aa11", After: 5, At: Position{2, 70}, RunID: "r1"}
	same(t, "sent", strings.Join(l.Args(), " "), "HOLDFAST LINKPOS aa11 5 2 70 r1")
	got, ok := ParseLinkPosArgs(words("HOLDFAST LINKPOS aa11 5 2 70 r1"))
	same(t, "read", got, l)
	same(t, "accepted", ok, true)

	outcomes := AppendLinkOutcome(AppendLinkOutcome(AppendLinkOutcomes(nil, 4, 2), 6, []byte(":1\r\n")), 7, nil)
	same(t, "outcomes", string(outcomes), wire("*5|:4|:6|$4|:1||:7|$0||"))
	same(t, "read", ParseLinkOutcomes(value(t, "*5|:4|:6|$4|:1||:7|$0||")), &LinkOutcomes{From: 4, Replies: map[uint64][]byte{6: []byte(":1\r\n"), 7: {}}})
	for _, text := range []string{"$-1|", "-ERR x|", "*0|"} {
		if o := ParseLinkOutcomes(value(t, text)); o != nil {
			t.Errorf("%s: %+v", text, o)
		}
	}
	same(t, "epoch", string(AppendEpochReply(nil, l.At)), wire("*2|:2|:70|"))
	at, ok := ParseEpochReply(value(t, "*2|:2|:70|"))
	same(t, "epoch", at, l.At)
	same(t, "accepted", ok, true)
	long := LongRequest{Link: "aa11", Number: 3}
	same(t, "watch", string(long.AppendTo(nil)), wire("*2|$4|aa11|:3|"))
	same(t, "watch", string(LongRequest{}.AppendTo(nil)), wire("*2|$0||:0|"))
	report, err := ParseLongRequest(value(t, "*2|$4|aa11|:3|"))
	same(t, "watch", report, long)
	same(t, "error", err, nil)
	if _, err := ParseLongRequest(value(t, "-NOPERM no|")); err == nil {
		t.Error("an error was taken for a report")
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]Refusal{
		"STALE promised epoch is 12": Stale, "WRONGGROUP this node belongs to another group: g": WrongGroup,
		"OTHERSENTINELS this node obeys other sentinels of its group":  OtherSentinels,
		"NOTRUNID another process is meant; this one has a new run id": NotRunID, "NOTMASTER": NotMaster, "ERR unknown": "", "STALER x": "",
	} {
		same(t, text, RefusalOf(resp.Error(text)), want)
	}
	same(t, "promised", PromisedIn(resp.Error(StaleText(12))), uint64(12))
	if RefusalOf(errors.New("STALE of the network")) != "" || PromisedIn(errors.New("STALE promised epoch is 12")) != 0 {
		t.Error("a broken connection was taken for a refusal")
	}
}

func TestIntroduction(t *testing.T) {
	i := Introduction{NodeID: "n1", RunID: "r1", Addr: "h:1", Control: "17001", Proofs: []string{"p", "q"}}
	same(t, "sent", strings.Join(i.Args(), " "), "HOLDFAST INTRODUCE n1 r1 h:1 17001 p q")
	got, ok := ParseIntroduction(i.Args()[2:])
	same(t, "read", got, i)
	same(t, "accepted", ok, true)
	if _, ok := ParseIntroduction([]string{"n1", "r1", "h:1", "17001"}); ok {
		t.Error("an introduction without a proof was accepted")
	}
}

// An earlier release would ignore a lease that NOSYNC follows.
func TestNoSyncInProbe(t *testing.T) {
	for _, r := range []Request{{}, {ProveDisk: true}, {Lease: &Lease{Nonce: "n"}}, {Spare: "r1"}} {
		r.Command, r.Group = Probe, "g"
		earlier := HelloReply{Capabilities: CapZones + " " + CapRelease050}
		released := r.Args(earlier)
		r.NoSync = true
		same(t, "for an earlier release", r.Args(earlier), released)
		got, err := ParseRequest(r.Args(HelloReply{Capabilities: AllCapabilities()})[1:])
		same(t, "read", got, r)
		same(t, "error", err, nil)
	}
}

// SPARE follows the other optional arguments, and an earlier release, which would take it for a lease, never gets it.
func TestSpareInProbe(t *testing.T) {
	for _, r := range []Request{{}, {ProveDisk: true}, {Lease: &Lease{Nonce: "n"}}} {
		r.Command, r.Group = Probe, "g"
		released := r.Args(HelloReply{})
		r.Spare = "r1"
		same(t, "for an earlier release", r.Args(HelloReply{Capabilities: Capabilities}), released)
		got, err := ParseRequest(r.Args(HelloReply{Capabilities: CapZones})[1:])
		same(t, "read", got, r)
		same(t, "error", err, nil)
	}
}
