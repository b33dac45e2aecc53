package main

import (
	"fmt"
	"slices"

	"holdfast/cmd/internal/sim/kernel"
)

// state is that of the group when the damage strikes.
type state string

const (
	whole      state = "whole"
	noLog      state = "appendonly no"
	oneDown    state = "one machine down"
	standby    state = "standby"
	lowered    state = "lowered"
	single     state = "single"
	singleDump state = "single with appendonly no"
)

func (s state) isSingle() bool { return s == single || s == singleDump }

func (s state) hasLog() bool { return s != noLog && s != singleDump }

// trait is a property of a file.
type trait int

const (
	data       trait = 1 << iota // it has keys
	raftLog                      // it is part of raft's log
	growing                      // it is valid without its end
	checked                      // a checksum covers each byte
	blank                        // it has no content
	masterOnly                   // replicas have none
	leftover                     // nothing reads it, so the trial creates it
)

// row is a file, and the states in which it is damaged.
type row struct {
	pattern string // below the data directory
	traits  trait
	states  []state
	renew   func(*trial) // gives the file a second version, if ordinary use does not
}

func (r row) is(t trait) bool { return r.traits&t != 0 }

var (
	usual    = []state{whole, single}
	allSizes = []state{whole, lowered, single}
)

var rows = []row{
	{"node/appendonlydir/*.base.*", data | checked, allSizes, nil},
	{"node/appendonlydir/*.incr.aof", data | growing | checked, allSizes, nil},
	{"node/appendonlydir/*.manifest", data, allSizes, nil},
	{"node/dump.rdb", 0, usual, nil},
	{"node/dump.rdb", data | checked, []state{noLog, singleDump}, nil},
	{"node/setup", 0, usual, nil},
	{"node/epoch", 0, allSizes, nil},
	{"node/node-id", 0, usual, (*trial).renewIDs},
	{"node/incarnation", 0, allSizes, (*trial).restartVictim},
	{"node/alone", masterOnly, []state{lowered}, (*trial).rehearseState},
	{"node/cutoff", masterOnly, []state{oneDown}, (*trial).rehearseState},
	{"node/sentinels", 0, usual, (*trial).growAndShrink},
	{"node/tokens", 0, usual, nil},
	{"node/site", 0, []state{standby}, nil},
	{"node/comparison", 0, []state{whole}, (*trial).awaitComparison}, // a single node compares nothing
	{"node/saves", 0, usual, nil},
	{"node/node.toml", 0, usual, nil},
	{"node/node.toml.copy", 0, []state{whole}, (*trial).reconfigure},
	{"node/node-lock", leftover, []state{whole}, nil}, // only a network file system needs it
	{"node/lost-1.aof", leftover, []state{whole}, nil},
	{"node/temp-1.rdb", leftover, []state{whole}, nil},
	{"node/unused-data-1/dump.rdb", leftover, []state{whole}, nil},
	{"sentinel/raft.db", raftLog, usual, nil},
	{"sentinel/snapshots/*/state.bin", raftLog, usual, nil},
	{"sentinel/snapshots/*/meta.*", raftLog, usual, nil},
	{"sentinel/sentinel-id", 0, usual, (*trial).renewIDs},
	{"sentinel/log-mark", 0, usual, nil},
	{"sentinel/origin", 0, usual, (*trial).renewIDs},
	{"sentinel/failovers.json", 0, usual, nil},
	{"sentinel/sentinel.toml", 0, usual, (*trial).reconfigure},
	{"sentinel/unused-machine-1/raft.db", leftover, []state{whole}, nil},
	{"proxy/proxy.toml", 0, usual, (*trial).reconfigure},
	{"proxy/proxy.toml.copy", 0, []state{whole}, (*trial).reconfigure},
	{"serve.json", 0, usual, (*trial).reconfigure},
	{"serve.json.copy", 0, []state{whole}, (*trial).reconfigure},
	{"sentinel/sentinel.toml.copy", 0, []state{whole}, (*trial).reconfigure},
	{"up.lock", blank, []state{whole}, nil},
	{"components.lock", blank, []state{whole}, nil},
}

// cell is one damage of one machine, the victim.
type cell struct {
	row
	state      state
	damage     kernel.Damage
	atMaster   bool
	restartAll bool
}

func (c cell) String() string {
	role, restart := "replica", "one"
	if c.atMaster {
		role = "master"
	}
	if c.restartAll {
		restart = "all"
	}
	return fmt.Sprintf("%s, %s, %s, %s, restart %s", c.pattern, c.state, c.damage, role, restart)
}

// hasOnlyCopy reports whether the victim alone has the last writes.
func (c cell) hasOnlyCopy() bool { return c.state.isSingle() || c.state == lowered && c.atMaster }

func cells() (all []cell) {
	for _, r := range rows {
		for _, s := range r.states {
			for _, d := range kernel.Damages {
				all = append(all, cell{r, s, d, true, true}, cell{r, s, d, true, false}, cell{r, s, d, false, true}, cell{r, s, d, false, false})
			}
		}
	}
	return slices.DeleteFunc(all, cell.isRedundant)
}

// isRedundant reports whether another cell shows all that this one could. If a file has no content or does not exist,
// the cell with kernel.Missing verifies that.
func (c cell) isRedundant() bool {
	return c.state.isSingle() && !(c.atMaster && c.restartAll) || (c.is(blank) || c.lacksFile()) && c.damage != kernel.Missing
}

func (c cell) lacksFile() bool { return c.is(masterOnly) && !c.atMaster }
