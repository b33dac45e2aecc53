package backend

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/conf"
)

const (
	largeUnit     = 1 << 20 // size in bytes from which memory is checked before a unit is replayed
	databaseBytes = 512     // upper bound of the memory of an empty database
	tidyUnits     = 256     // number of units between two calls of tidy
)

// Snapshot implements aof.Sink.
func (r *rebuilder) Snapshot(in *bufio.Reader) error {
	r.inBase = true
	defer func() { r.inBase, r.pending = false, 0 }()
	info, err := (&logSink{n: r.n}).loadBase(in, rdb.Watch{Take: r.n.memory.Guard.Demand, Database: r.addDatabases})
	if err != nil {
		return err
	}
	r.n.Store.Hooks = store.Hooks{} // no client or replica needs to know of changes
	r.db, r.placed, r.offset = max(info.StreamDB, 0), info.StreamID != "", info.StreamOffset
	return r.addSetup([]byte(info.Setup))
}

// Place implements aof.Sink.
func (r *rebuilder) Place(p aof.Place) error {
	switch {
	case p.For == aof.EarlierReleases:
	case r.placed && p.Offset > r.offset:
		return fmt.Errorf("the writes between the replication offsets %d and %d are missing", r.offset, p.Offset)
	default:
		r.placed, r.offset = true, p.Offset
	}
	return nil
}

// Unit implements aof.Sink. Unlike a node at its start, it fails for every command that fails.
func (r *rebuilder) Unit(u *aof.Unit) error {
	if err := r.makeRoom(len(u.Raw)); err != nil {
		return err
	}
	r.n.Mu.Lock()
	defer r.n.Mu.Unlock()
	for _, c := range u.Commands {
		if err := r.command(c); err != nil {
			return fmt.Errorf("cannot apply %q at byte %d: %w", clip(c.Args[0]), u.Start, err)
		}
	}
	r.offset, r.pending = r.offset+u.Size(), 0
	return nil
}

func (r *rebuilder) command(c aof.Command) error {
	if content, ok := c.Setup(); ok {
		return r.addSetup(content)
	}
	if !c.Writes() {
		return nil
	}
	if c.DB == aof.Unselected {
		c.DB = r.db
	}
	if err := r.addDatabases(r.n.Store, max(uint64(c.DB), highestDatabase(c.Args))); err != nil {
		return err
	}
	return r.n.replay(c.DB, c.Args)
}

// highestDatabase returns the highest database that the arguments of a command name, or 0.
func highestDatabase(args [][]byte) (highest uint64) {
	var numbers [][]byte
	switch name := args[0]; {
	case bytes.EqualFold(name, []byte("swapdb")):
		numbers = args[1:]
	case bytes.EqualFold(name, []byte("move")) && len(args) == 3:
		numbers = args[2:]
	case bytes.EqualFold(name, []byte("copy")) && len(args) > 3:
		numbers = args[3:]
	}
	for _, word := range numbers {
		if db, err := strconv.ParseUint(string(word), 10, 31); err == nil {
			highest = max(highest, db)
		}
	}
	return highest
}

// addDatabases adds databases to s until it has db, because the input does not say how many its server had.
func (r *rebuilder) addDatabases(s *store.Store, db uint64) error {
	switch {
	case db < uint64(s.Databases()):
		return nil
	case db >= math.MaxInt32:
		return fmt.Errorf("no server has a database %d", db)
	}
	if err := r.n.memory.Guard.Demand(int64(db) * databaseBytes); err != nil {
		return fmt.Errorf("cannot create database %d: %w", db, err)
	}
	s.Grow(int(db) + 1)
	return nil
}

// encodingSetting matches the directives that decide how values are encoded. They are the only ones that
// Rebuild applies: they determine the memory that the data needs, and the bytes of a HyperLogLog.
var encodingSetting = regexp.MustCompile(`^(hash-max|list-max|set-max|zset-max|stream-node|hll-sparse)-`)

func (r *rebuilder) addSetup(content []byte) error {
	n := r.n
	changes, err := r.setup.Add(content)
	for _, c := range changes {
		if c.Kind == groupsetup.Setting && encodingSetting.MatchString(c.Name) && conf.Lookup(conf.Node, c.Name) != nil {
			err = errors.Join(err, n.Settings.Put(conf.Pair{Name: c.Name, Value: c.Text}))
			n.Store.SetLimits(limits(n.Config()))
			n.setOptions(n.Config())
		}
	}
	return err
}

// makeRoom returns an error unless there is memory to replay a unit of the given size.
func (r *rebuilder) makeRoom(size int) error {
	if r.units++; r.units%tidyUnits == 0 || size > largeUnit {
		r.tidy()
	}
	if size > largeUnit {
		return r.n.memory.Guard.Demand(2 * int64(size))
	}
	return r.n.memory.Exhausted()
}

// tidy does the part of a node's periodic work that concerns memory.
func (r *rebuilder) tidy() {
	n := r.n
	for n.Store.Tidy(maxmemory.TidySlice) {
	}
	if n.tick(); n.Began.Sub(r.checked) >= time.Second {
		r.checked = n.Began
		n.memory.Tick()
	}
}
