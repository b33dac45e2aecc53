package protocol

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
)

// SealReply is a node's answer to SEAL: who it is, and what it has. Its pair (DataEpoch,
// Offset) orders histories.
type SealReply struct {
	RunID       string // of the process
	Incarnation string // the name under which it confirms writes
	Promised    uint64 // the epoch below which it obeys nobody
	DataEpoch   uint64
	Offset      int64

	// Predecessors are the run ids, separated by commas, of earlier processes whose data the node is
	// proven to have in full. Only the answer to SEAL has them (CapProgress).
	Predecessors string

	// Recovering and Unfit are sent only to sentinels with CapProgress. A node that reports either
	// cannot become the master. Its incarnation has acknowledged nothing beyond its position.
	Recovering bool   // the node is still loading the data of this position
	Unfit      string // why the node needs a full resync before its data can be used; "": it does not
}

// Succeeds reports whether a process is one of the Predecessors.
func (s SealReply) Succeeds(runID string) bool {
	return runID != "" && slices.Contains(strings.Split(s.Predecessors, ","), runID)
}

// CanLead reports whether the node has the data of its position, so that it can become the master.
func (s SealReply) CanLead() bool { return !s.Recovering && s.Unfit == "" }

// States of the link to the master, as PROBE names them.
const (
	LinkUp   = "up"
	LinkDown = "down"
	LinkSync = "sync" // a full resync is being loaded
	LinkNone = "none" // the node follows nobody
)

// ProbeReply is a node's answer to PROBE.
type ProbeReply struct {
	SealReply
	Group      string
	Role       string // RoleMaster, RoleReplica or RoleNone
	Serving    bool   // a master that answers requests
	ReplID     string
	MasterAddr string // host:port; "" without a master
	Link       string // to the master: LinkUp, LinkDown, LinkSync or LinkNone
	Priority   int
	Loading    bool
	Progress   string // of the loading, as a phrase for operators; "" if the node does not say
	WriteAcks  int

	HoldersVersion uint64 // in use
	HoldersPending uint64 // of a change under way; 0: there is none
	HoldersReady   bool   // that change can be committed

	Nonce    string
	Addr     string // host:port as announced; an empty host is the one that the node was reached at
	NodeID   string // as in HelloReply
	Founding string // of the sentinels that the node obeys; "" where it has heard of none

	// Holders are who had to confirm the node's data (ReadHolders). Only sentinels
	// that have no epoch yet are told.
	Holders     string
	TellHolders bool

	Script      string // the name of a script that has been executing for longer than busy-script-limit; "": there is none
	ScriptWrote bool   // it has written, so that it cannot be killed

	Disk     Disk
	Vitals   Vitals
	Replicas []Replica
}

// Disk is what a node says of its disk.
type Disk struct {
	Known  bool          // false: the node says nothing of it, as those of the first release
	Fault  string        // why the node cannot write; "": it can
	Stops  bool          // a master refuses writes because of the fault, or will soon
	Proved time.Duration // since it began the last write that proved to be durable; negative: there was none
	Failed time.Duration // since it had a fault; negative: it had none
}

// Replica is one replica in a master's answer to PROBE.
type Replica struct {
	Addr        string
	RunID       string
	Incarnation string
	Acked       int64 // the offset that it has confirmed
	State       string
	Lag         int64 // milliseconds since it last confirmed
}

// StateOnline is the State of a replica that follows the stream.
const StateOnline = "online"

// AppendTo appends the answer to b.
func (s SealReply) AppendTo(b []byte) []byte {
	w := writeFields(b)
	w.text("run-id", s.RunID)
	w.text("incarnation", s.Incarnation)
	w.number("promised-epoch", int64(s.Promised))
	w.number("data-epoch", int64(s.DataEpoch))
	w.number("offset", s.Offset)
	w.fitness(s)
	if s.Predecessors != "" {
		w.text("predecessors", s.Predecessors)
	}
	return w.finish()
}

func (w *fieldWriter) fitness(s SealReply) {
	if s.Recovering {
		w.flag("recovering", true)
	}
	if s.Unfit != "" {
		w.text("unfit", s.Unfit)
	}
}

// ParseSealReply decodes a node's answer to SEAL.
func ParseSealReply(v resp.Value) (SealReply, error) {
	r := readFields("SEAL", v)
	return r.sealReply(), r.err
}

func (r *fieldReader) sealReply() SealReply {
	return SealReply{
		RunID:       r.text("run-id"),
		Incarnation: r.text("incarnation"),
		Promised:    r.epoch("promised-epoch"),
		DataEpoch:   r.epoch("data-epoch"),
		Offset:      r.number("offset"),
		Recovering:  r.optional("recovering") == "1",
		Unfit:       r.optional("unfit"),

		Predecessors: r.optional("predecessors"),
	}
}

// AppendTo appends the answer to b.
func (p *ProbeReply) AppendTo(b []byte) []byte {
	w := writeFields(b)
	w.text("run-id", p.RunID)
	w.text("incarnation", p.Incarnation)
	w.text("group", p.Group)
	w.number("promised-epoch", int64(p.Promised))
	w.number("data-epoch", int64(p.DataEpoch))
	w.number("offset", p.Offset)
	w.text("role", p.Role)
	w.flag("serving", p.Serving)
	w.text("replid", p.ReplID)
	w.text("master-addr", p.MasterAddr)
	w.text("link", p.Link)
	w.number("priority", int64(p.Priority))
	w.flag("loading", p.Loading)
	if p.Progress != "" {
		w.text("load-progress", p.Progress)
	}
	w.fitness(p.SealReply)
	w.number("write-acks", int64(p.WriteAcks))
	w.number("holders-version", int64(p.HoldersVersion))
	w.number("holders-pending", int64(p.HoldersPending))
	w.flag("holders-ready", p.HoldersReady)
	w.text("nonce", p.Nonce)
	w.text("addr", p.Addr)
	w.text("node-id", p.NodeID)
	w.text("founding", p.Founding)
	if p.TellHolders {
		w.text("holders", p.Holders)
	}
	w.text("endless-script", p.Script)
	w.flag("endless-script-wrote", p.ScriptWrote)
	w.text("disk-fault", p.Disk.Fault)
	w.flag("disk-stops-writes", p.Disk.Stops)
	w.milliseconds("disk-proved", p.Disk.Proved)
	w.milliseconds("disk-failed", p.Disk.Failed)
	w.vitals(p.Vitals)
	w.name("replicas")
	w.out = resp.AppendArray(w.out, len(p.Replicas))
	for i := range p.Replicas {
		w.out = p.Replicas[i].appendTo(w.out)
	}
	return w.finish()
}

// ParseProbeReply decodes a node's answer to PROBE.
func ParseProbeReply(v resp.Value) (*ProbeReply, error) {
	r := readFields("PROBE", v)
	p := &ProbeReply{
		SealReply:      r.sealReply(),
		Group:          r.text("group"),
		Role:           r.text("role"),
		Serving:        r.flag("serving"),
		ReplID:         r.text("replid"),
		MasterAddr:     r.text("master-addr"),
		Link:           r.text("link"),
		Priority:       int(r.number("priority")),
		Loading:        r.flag("loading"),
		Progress:       r.optional("load-progress"),
		HoldersVersion: r.epoch("holders-version"),
		HoldersPending: r.epoch("holders-pending"),
		HoldersReady:   r.flag("holders-ready"),
		Nonce:          r.text("nonce"),
		Addr:           r.text("addr"),
		NodeID:         r.optional("node-id"),
		Founding:       r.optional("founding"),
		Holders:        r.optional("holders"),
		TellHolders:    r.has("holders"),
		Script:         r.optional("endless-script"),
		ScriptWrote:    r.optional("endless-script-wrote") == "1",
		Disk:           r.disk(),
		Vitals:         r.vitals(),
	}
	p.WriteAcks, _ = strconv.Atoi(r.optional("write-acks"))
	for _, e := range r.fields["replicas"].Elems {
		replica, err := parseReplica(e)
		if err != nil {
			return nil, err
		}
		p.Replicas = append(p.Replicas, replica)
	}
	return p, r.err
}

func (r *fieldReader) disk() (d Disk) {
	if r.has("disk-fault") {
		d = Disk{true, r.text("disk-fault"), r.flag("disk-stops-writes"), r.milliseconds("disk-proved"), r.milliseconds("disk-failed")}
	}
	return d
}

func (r *Replica) appendTo(b []byte) []byte {
	b = resp.AppendArray(b, 6)
	b = resp.AppendBulkString(b, r.Addr)
	b = resp.AppendBulkString(b, r.RunID)
	b = resp.AppendBulkString(b, r.Incarnation)
	b = resp.AppendInt(b, r.Acked)
	b = resp.AppendBulkString(b, r.State)
	return resp.AppendInt(b, r.Lag)
}

func parseReplica(v resp.Value) (Replica, error) {
	if len(v.Elems) < 6 {
		return Replica{}, fmt.Errorf("the answer to HOLDFAST PROBE has a replica with %d fields instead of 6", len(v.Elems))
	}
	t := v.Strings()
	acked, err1 := strconv.ParseInt(t[3], 10, 64)
	lag, err2 := strconv.ParseInt(t[5], 10, 64)
	if err1 != nil || err2 != nil {
		return Replica{}, fmt.Errorf("the answer to HOLDFAST PROBE has a replica with the confirmed offset %q and the lag %q", t[3], t[5])
	}
	return Replica{Addr: t[0], RunID: t[1], Incarnation: t[2], Acked: acked, State: t[4], Lag: lag}, nil
}

// ReadHolders reads ProbeReply.Holders: when the node last heard of them, n of members had
// to confirm its data. ok is false while two such sets had to, or none was agreed on. The
// text is "confirmed offset:N:member,member…".
func ReadHolders(text string) (n int, members []string, ok bool) {
	parts := strings.Split(text, ":")
	if len(parts) != 3 {
		return 0, nil, false
	}
	n, err := strconv.Atoi(parts[1])
	if parts[2] != "" {
		members = strings.Split(parts[2], ",")
	}
	return n, members, err == nil && n >= 0
}
