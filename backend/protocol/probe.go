package protocol

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
)

// SealReply is a node's reply to SEAL. It holds the node's identity and replication position. To find the node with the
// newest data, compare DataEpoch first and then Offset.
type SealReply struct {
	RunID       string // run ID of the process
	Incarnation string // changes whenever the node may have lost data
	Promised    uint64 // highest epoch that the node has accepted; it rejects requests with a lower epoch
	DataEpoch   uint64
	Offset      int64

	// Predecessors lists, separated by commas, the run IDs of earlier processes whose data the node is
	// known to hold completely. It is sent only in the reply to SEAL, and requires CapProgress.
	Predecessors string

	// Recovering and Unfit each mean that the node cannot become the master. The sentinels can still
	// rely on its reported position: with its current copy of the data, the node has acknowledged no
	// write after (DataEpoch, Offset). Both fields are sent only to sentinels with the capability
	// CapProgress.
	Recovering bool   // the node is still loading the data that DataEpoch and Offset describe
	Unfit      string // the reason why the node's data is unusable until a full resync; empty if the data is usable

	// Damaged means that the node is Unfit because it could not load its files, which may have any acknowledged write.
	// VerifiedEpoch is the data epoch before the damage. Only sentinels with CapRelease050 get such a reply to SEAL.
	Damaged       bool
	VerifiedEpoch uint64

	// Differs means that the node has changed its data itself, or was outvoted in a comparison. That may be a false
	// alarm, so the node remains fit, and the sentinels only prefer another master. Sentinels up to 0.4.0 ignore it.
	Differs bool

	// Stopping and Restarted are also sent only to sentinels with the capability CapProgress.
	Stopping  bool // the node is shutting down, so it cannot become the master; a master asks to be replaced
	Restarted bool // the process has not replicated from a master yet, so it has only the data from its files; sent only in the reply to SEAL

	// LastRoleEpoch is the highest epoch in which the node can have been a master or a replica, in any process. It is
	// sent only in the reply to SEAL, and is 0 from a node of 0.3.0.
	LastRoleEpoch uint64
	Cutoff        Cutoff

	// Quiet is how long the node has had no input from a master. It is sent only in the reply to SEAL, and is 0 from
	// releases up to 0.5.0.
	Quiet time.Duration

	Alone Alone
	Data  DataSet
	Zone  string // availability-zone; sent only to sentinels with the capability CapZones
}

// Succeeds reports whether the node is proven to have all data of the earlier process runID, that is,
// whether Predecessors lists runID.
func (s SealReply) Succeeds(runID string) bool {
	return runID != "" && slices.Contains(strings.Split(s.Predecessors, ","), runID)
}

// CanLead reports whether the node can become the master: it is not still loading its data, does not
// need a full resync, and is not shutting down.
func (s SealReply) CanLead() bool { return !s.Recovering && s.Unfit == "" && !s.Stopping }

// States of the link to the master, as PROBE names them.
const (
	LinkUp   = "up"
	LinkDown = "down"
	LinkSync = "sync" // a full resync is being loaded
	LinkNone = "none" // the node has no master
)

// ProbeReply is a node's reply to HOLDFAST PROBE.
type ProbeReply struct {
	SealReply
	Group      string
	Role       string // RoleMaster, RoleReplica or RoleNone
	Serving    bool   // the node is a master and currently serves clients
	ReplID     string
	MasterAddr string // host:port; "" without a master
	Link       string // replication link state: LinkUp, LinkDown, LinkSync or LinkNone
	Priority   int
	Loading    bool
	Progress   string // human-readable loading progress; may be empty
	WriteAcks  int

	HoldersVersion uint64 // version number of the current set of replicas that must acknowledge writes
	HoldersPending uint64 // version of an uncommitted change to the set of acknowledging replicas; 0 if there is none
	HoldersReady   bool   // whether the sentinels can now commit the pending change to the set of acknowledging replicas

	// Confirmed is the offset up to which a serving master's holders have confirmed its stream. With the durable
	// settings, it is on the master's disk too. It is 0 while writes need no acknowledgement, and from releases up to 0.4.0.
	Confirmed uint64

	Nonce    string
	Addr     string // the node's announced host:port; if the host is empty, use the host that was probed
	NodeID   string // ID of the node, which persists across restarts
	Founding string // ID of the sentinels' raft cluster that the node obeys; empty if none

	// Holders encodes which replicas, and how many of them, had to acknowledge the writes in the
	// node's data. ReadHolders parses it. It is sent only to sentinels that have no record of ever
	// starting to appoint a master for the group.
	Holders     string
	TellHolders bool

	Script      string        // the name of a script that has been executing for longer than busy-script-limit; "": there is none
	ScriptFor   time.Duration // how long the script named in Script has been executing; 0 from earlier releases
	ScriptWrote bool          // the script named in Script has written data, so it cannot be killed

	// ClockSkewed means that the node's clock differs from its last master's by a second or more. If the node
	// becomes the master, every time to live changes by that much. It requires CapMachines.
	ClockSkewed bool

	Grant Grant // the latest grant of the floating address that the node knows

	Disk     Disk
	Vitals   Vitals
	Features NodeFeatures
	Site     SiteProposal
	Replicas []Replica
}

// Disk is the disk health that a node reports.
type Disk struct {
	Known  bool          // false if the node does not report disk health, as in the first release
	Fault  string        // why the node cannot write to its disk; empty if the disk works
	Stops  bool          // whether the disk fault makes the node, as a master, refuse writes now or soon
	Proved time.Duration // time since the node began its last successful durable write to disk; negative if there was none
	Failed time.Duration // time since the last fault; negative if there was none
}

// Replica is one replica in a master's reply to PROBE.
type Replica struct {
	Addr        string
	RunID       string
	Incarnation string
	Acked       int64 // the replication offset that the replica has acknowledged
	State       string
	Lag         int64 // milliseconds since the replica's last acknowledgement
	Reading     bool  // the replica has just told the master that a client's slow read delays it
}

// StateOnline is the Replica.State of a replica that has finished its resync and receives the master's
// ongoing writes.
const StateOnline = "online"

// AppendTo appends the reply to b.
func (s SealReply) AppendTo(b []byte) []byte {
	w := writeFields(b)
	w.text("run-id", s.RunID)
	w.text("incarnation", s.Incarnation)
	w.number("promised-epoch", int64(s.Promised))
	w.number("data-epoch", int64(s.DataEpoch))
	w.number("offset", s.Offset)
	w.fitness(s)
	w.dataSet(s.Data)
	w.alone(s.Alone)
	w.cutoff(s.Cutoff)
	if s.Damaged {
		w.number("damaged", int64(s.VerifiedEpoch))
	}
	if s.LastRoleEpoch > 0 {
		w.number("last-role-epoch", int64(s.LastRoleEpoch))
	}
	if s.Restarted {
		w.flag("restarted", true)
	}
	if s.Quiet > 0 {
		w.milliseconds("quiet-ms", s.Quiet)
	}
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
	if s.Differs {
		w.flag("differs", true)
	}
	if s.Stopping {
		w.flag("stopping", true)
	}
	if s.Zone != "" {
		w.text("zone", s.Zone)
	}
}

// ParseSealReply decodes a node's reply to HOLDFAST SEAL.
func ParseSealReply(v resp.Value) (SealReply, error) {
	r := readFields("SEAL", v)
	return r.sealReply(), r.err
}

func (r *fieldReader) sealReply() SealReply {
	lastRole, _ := strconv.ParseUint(r.optional("last-role-epoch"), 10, 64)
	quiet, _ := time.ParseDuration(r.optional("quiet-ms") + "ms")
	verified, _ := strconv.ParseUint(r.optional("damaged"), 10, 64)
	return SealReply{
		RunID:       r.text("run-id"),
		Incarnation: r.text("incarnation"),
		Promised:    r.epoch("promised-epoch"),
		DataEpoch:   r.epoch("data-epoch"),
		Offset:      r.number("offset"),
		Recovering:  r.optional("recovering") == "1",
		Unfit:       r.optional("unfit"),
		Differs:     r.optional("differs") == "1",
		Stopping:    r.optional("stopping") == "1",
		Restarted:   r.optional("restarted") == "1",

		Predecessors: r.optional("predecessors"),
		Alone:        r.alone(),
		Data:         r.dataSet(),
		Zone:         r.optional("zone"),

		Damaged:       r.has("damaged"),
		VerifiedEpoch: verified,
		LastRoleEpoch: lastRole,
		Cutoff:        r.cutoff(),
		Quiet:         quiet,
	}
}

// AppendTo appends the reply to b.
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
	w.dataSet(p.Data)
	w.number("write-acks", int64(p.WriteAcks))
	w.number("holders-version", int64(p.HoldersVersion))
	w.number("holders-pending", int64(p.HoldersPending))
	w.flag("holders-ready", p.HoldersReady)
	if p.Confirmed > 0 {
		w.number("confirmed", int64(p.Confirmed))
	}
	w.text("nonce", p.Nonce)
	w.text("addr", p.Addr)
	w.text("node-id", p.NodeID)
	w.text("founding", p.Founding)
	if p.TellHolders {
		w.text("holders", p.Holders)
	}
	w.text("endless-script", p.Script)
	w.flag("endless-script-wrote", p.ScriptWrote)
	if p.ScriptFor > 0 {
		w.milliseconds("endless-script-for", p.ScriptFor)
	}
	w.text("disk-fault", p.Disk.Fault)
	w.flag("disk-stops-writes", p.Disk.Stops)
	w.milliseconds("disk-proved", p.Disk.Proved)
	w.milliseconds("disk-failed", p.Disk.Failed)
	if p.ClockSkewed {
		w.flag("clock-skewed", true)
	}
	if p.Grant != (Grant{}) {
		w.text("grant", p.Grant.String())
	}
	w.vitals(p.Vitals)
	w.features(p.Features)
	w.site(p.Site)
	w.name("replicas")
	w.out = resp.AppendArray(w.out, len(p.Replicas))
	for i := range p.Replicas {
		w.out = p.Replicas[i].appendTo(w.out)
	}
	return w.finish()
}

// ParseProbeReply decodes a node's reply to PROBE.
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
		ClockSkewed:    r.optional("clock-skewed") == "1",
		Grant:          parseGrant(r.optional("grant")),
		Disk:           r.disk(),
		Vitals:         r.vitals(),
		Features:       r.features(),
		Site:           r.site(),
	}
	if r.has("endless-script-for") {
		p.ScriptFor = r.milliseconds("endless-script-for")
	}
	p.Confirmed, _ = strconv.ParseUint(r.optional("confirmed"), 10, 64)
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

// readingWord follows the six fields of a replica for which Replica.Reading is set. Earlier releases ignore it.
const readingWord = "reading"

func (r *Replica) appendTo(b []byte) []byte {
	elements := 6
	if r.Reading {
		elements++
	}
	b = resp.AppendArray(b, elements)
	b = resp.AppendBulkString(b, r.Addr)
	b = resp.AppendBulkString(b, r.RunID)
	b = resp.AppendBulkString(b, r.Incarnation)
	b = resp.AppendInt(b, r.Acked)
	b = resp.AppendBulkString(b, r.State)
	b = resp.AppendInt(b, r.Lag)
	if r.Reading {
		b = resp.AppendBulkString(b, readingWord)
	}
	return b
}

func parseReplica(v resp.Value) (Replica, error) {
	if len(v.Elems) < 6 {
		return Replica{}, fmt.Errorf("the reply to HOLDFAST PROBE has a replica with %d fields instead of 6", len(v.Elems))
	}
	t := v.Strings()
	acked, err1 := strconv.ParseInt(t[3], 10, 64)
	lag, err2 := strconv.ParseInt(t[5], 10, 64)
	if err1 != nil || err2 != nil {
		return Replica{}, fmt.Errorf("the reply to HOLDFAST PROBE has a replica with the confirmed offset %q and the lag %q", t[3], t[5])
	}
	return Replica{Addr: t[0], RunID: t[1], Incarnation: t[2], Acked: acked, State: t[4], Lag: lag, Reading: slices.Contains(t[6:], readingWord)}, nil
}

// ReadHolders parses ProbeReply.Holders, whose format is "confirmed offset:N:member,member…". As far
// as the node last knew, each write had to be acknowledged by n of the replicas listed in members. ok
// is false if that set of replicas was being changed, or if no set was committed.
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
