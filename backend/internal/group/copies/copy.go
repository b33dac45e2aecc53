package copies

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/keyhash"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/group/journal"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Deps holds the parts of the node that a comparison needs.
type Deps struct {
	*engine.State
	Snapshots *snapshot.Snapshotter
	Keeper    *persist.Keeper
	Journal   *journal.Journal
	Home      string // the node's directory

	Functions func() []string
	NodeID    func() string
	Addr      func() string
	Members   func() []string // returns the addresses of the group's nodes, or nothing while they are unknown
	IsPeer    func(repl.ReplicaInfo) bool
	Link      func() repl.LinkStatus
	Reconnect func() // must be called without the engine lock
}

// stored is the content of datadir.ComparisonFile.
type stored struct {
	Node    string  `json:"node"` // a copied directory gets another ID
	Verdict verdict `json:"verdict,omitzero"`
	// Votes says that the data has a vote: it has not been copied from another node since it was empty, or
	// was proven equal. A copy would only repeat the vote of its original.
	Votes   bool `json:"votes,omitempty"`
	Changed bool `json:"changed,omitempty"` // the node has changed its data while it was a replica
}

// Copy is what a node knows about its own copy of the data. It obeys the master's orders. The engine lock guards it.
type Copy struct {
	Deps
	Told repl.Report // for the master

	stored
	unsaved, saving bool
	withheld        bool
	led             bool   // the data in memory was a master's, and has not been found equal since
	wants           bool   // a comparison soon
	hashed          string // the round that awaits its verdict, unless the data has been replaced or changed locally since
	round           *round // nil between comparisons
	repair          repair
	told            report
	unrepaired      string // at the master, a sentence for each repair that has failed since the verdict

	status atomic.Pointer[Status]
}

// Init reads the node's file. Without it, the node has no vote until it has been proven equal.
func (c *Copy) Init() {
	if err := conf.ReadCheckedJSON(c.path(), &c.stored); err != nil {
		c.stored, c.unsaved = stored{}, !errors.Is(err, fs.ErrNotExist)
	}
	c.Votes = c.Votes && c.Node == c.NodeID()
	c.Told.Set("")
	c.UpdateStatus()
}

func (c *Copy) path() string { return filepath.Join(c.Home, datadir.ComparisonFile) }

// Loaded is called when the node has loaded its files, or has none.
func (c *Copy) Loaded() {
	if !c.Changed && c.Store.Len() == 0 && len(c.Functions()) == 0 {
		c.Votes, c.unsaved = true, true
	}
	c.Doubt()
}

// Resynced is called when the master's snapshot has replaced the data.
func (c *Copy) Resynced() {
	c.Votes, c.Changed, c.led, c.unsaved = false, false, false, true
	c.repair.resynced()
	c.Loaded()
}

// Doubt asks for a comparison of the data as it is from now on.
func (c *Copy) Doubt() {
	c.wants, c.hashed = true, ""
	c.publish()
}

// NoteChange is called for a change that neither comes from the stream nor enters it.
func (c *Copy) NoteChange() {
	cfg := c.Config()
	if !c.Role.Managed || c.Role.Kind == role.Master || c.Loading.Load() || cfg.ReplicaReadOnly && cfg.ReplicaIgnoreMaxMemory {
		return
	}
	c.hashed, c.wants = "", false // no round would be recent enough for a replica that keeps changing
	if !c.Changed {
		c.Votes, c.Changed, c.led, c.unsaved = false, true, false, true
		c.Log.Warn("This replica has changed its own data, and answers no proxy any more; see holdfast status")
		c.Journal.Note(protocol.KindOwnChanges, "the replica has changed its own data")
		c.publish()
	}
}

// Withheld reports whether the node must refuse the reads of proxies.
func (c *Copy) Withheld() bool { return c.withheld && c.Role.Managed && c.Role.Kind != role.Master }

// Obey executes a record hf:compare. The data is that of the record's position.
func (c *Copy) Obey(content []byte) {
	var o order
	if json.Unmarshal(content, &o) != nil || !c.Role.Managed || c.Tasks.Canceled() {
		return
	}
	if c.round != nil && c.round.id != o.Round {
		c.endRound()
	}
	switch {
	case o.Step == stepVerdict:
		c.accept(o.Verdict)
	case o.Epoch != c.Role.Epoch || !slices.Contains(o.To, c.RunID):
	case o.Step == stepPrepare:
		c.round = &round{id: o.Round, epoch: o.Epoch}
	case o.Step == stepHash && c.round != nil:
		c.hashed = o.Round
		c.round.hash(c, o)
	case o.Step == stepRepair:
		c.repair.begin(c, o)
	}
	c.publish()
}

func (c *Copy) accept(v verdict) {
	if c.repair.running != "" && c.repair.resyncIn == 0 {
		c.repair.end(errors.New("the master has withdrawn its order"))
	}
	c.unsaved = c.unsaved || v.Round != c.Verdict.Round
	c.wants = c.wants || v.At.Before(c.Verdict.At) // a new master has missed the last one
	if c.Verdict = v; c.hashed == "" || c.hashed != v.Round {
		return
	}
	c.hashed, c.wants = "", false // the master may repeat this verdict later, which proves nothing new
	if slices.Contains(v.Equal, c.NodeID()) {
		c.Votes, c.led, c.repair = c.Votes || v.Proven, c.Unit.Leads, repair{}
		c.Changed = c.Changed && c.Unit.Leads && v.disputed()
	}
}

func (c *Copy) endRound() {
	if c.round.cancel != nil {
		c.round.cancel()
	}
	c.round = nil
}

// Tick is called every second.
func (c *Copy) Tick() {
	if r := c.round; r != nil && (!c.Role.Managed || r.epoch != c.Role.Epoch || !c.Unit.Leads && c.Link().State != repl.LinkConnected) {
		c.endRound()
	}
	if c.Unit.Leads && !c.led {
		c.led, c.wants = true, c.wants || c.Changed
	}
	c.publish()
}

// publish tells the master, the rest of the node, and the file about any change.
func (c *Copy) publish() {
	r := report{Version: keyhash.Version, Addr: c.Addr(), Votes: c.Votes, Changed: c.Changed, Led: c.led, Wants: c.wants,
		Verdict: c.Verdict.Round, Repair: c.repair.ended, RepairError: c.repair.failure}
	if c.round != nil {
		c.round.describe(&r)
		r.Ready = c.Snapshots.Idle() && !c.Store.Walking() && !c.Keeper.AOF.Rewriting() && !c.Keeper.AOF.Saves.Busy()
	}
	if r != c.told {
		c.told = r
		c.Told.Set(r.String())
	}
	c.Hashing = c.round != nil && r.digest == "" && r.Error == ""
	c.UpdateStatus()
	if !c.Tasks.Canceled() {
		c.save()
	}
}

// save writes the file in the background, once the node has a role in a group. After an error, Tick tries again.
func (c *Copy) save() {
	if !c.unsaved || c.saving || !c.Role.Managed || c.Role.Kind == role.None {
		return
	}
	c.Node = c.NodeID()
	content := conf.CheckedJSON(c.stored)
	c.unsaved, c.saving = false, true
	c.Tasks.Go(func() {
		err := c.Files.WriteContent(c.path(), content)
		c.Mu.LockDuringScript()
		defer c.Mu.Unlock()
		if c.saving = false; err != nil {
			c.unsaved = true
		} else {
			c.save()
		}
	})
}
