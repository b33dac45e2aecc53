package sourcelink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

const (
	unitBytes = 64 << 10 // a unit of the copy ends after this many bytes of keys and values
	largeKey  = 1 << 20  // bytes
	// copiesOfKey counts the further copies of a value while it is restored: decoded, as a payload, and in the stream.
	copiesOfKey = 3
)

var restoreWord, absTTLWord = []byte("RESTORE"), []byte("ABSTTL")

// copier replaces the group's data by a snapshot of the source. It changes nothing before the whole snapshot is on
// disk, is valid, and is known to fit.
type copier struct {
	follower
	sync     repl.Sync
	spool    *snapshot.Spool
	about    rdb.Info
	progress protocol.SiteCopy

	unit []repl.Command // the RESTOREs of the next unit
	text []byte         // their arguments
}

// Load receives the source's snapshot. The result's Finish copies it into the group.
func (f follower) Load(_ context.Context, sync repl.Sync, in io.Reader) (_ repl.Loaded, err error) {
	c := &copier{follower: f, sync: sync}
	if c.spool, err = c.newSpool(); err != nil {
		return repl.Loaded{}, err
	}
	stream, err := c.newSpool()
	if err != nil {
		c.spool.Close()
		return repl.Loaded{}, err
	}
	discard := func() { c.spool.Close(); stream.Close() }
	if err := c.receive(in); err != nil {
		discard()
		return repl.Loaded{}, err
	}
	return repl.Loaded{Adopt: func() error { return nil }, Finish: c.replaceData, Discard: discard, Spool: stream}, nil
}

func (c *copier) newSpool() (*snapshot.Spool, error) {
	spool, err := snapshot.NewSpool(c.Disk.FS, c.Config().Dir, c.Memory.Guard.Room())
	if err == nil {
		spool.Sparing = true
	}
	return spool, err
}

func (c *copier) report() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contact.Copy = c.progress
}

// Write adds a part of the snapshot to the spool.
func (c *copier) Write(p []byte) (int, error) {
	if err := c.Memory.Demand(int64(len(p))); err != nil { // receive may be decoding a value that is too large
		return 0, err
	}
	c.progress.Received += int64(len(p))
	c.report()
	return c.spool.Write(p)
}

// receive spools the snapshot, and checks that this node can hold it.
func (c *copier) receive(in io.Reader) (err error) {
	var keys, need, largest int64
	databases := c.Config().Databases
	c.about, _, err = rdb.Keys(io.TeeReader(in, c), c.Limits, func(k *rdb.Key) error {
		if k.DB >= databases {
			return fmt.Errorf("database %d does not exist here: set databases above it on every machine", k.DB)
		}
		size := int64(k.Memory())
		keys, need, largest = keys+1, need+size, max(largest, size)
		return nil
	})
	if err = cmp.Or(c.spool.Err(), err); err != nil {
		return fmt.Errorf("cannot take the source's snapshot: %w", err)
	}
	for _, warning := range c.about.Warnings {
		c.Log.Warn("The source's snapshot: " + warning)
	}
	c.progress.Keys = keys
	c.report()
	return c.checkMemory(need, largest)
}

func (c *copier) checkMemory(need, largest int64) error {
	c.Mu.Lock()
	more, sameLimit := need+copiesOfKey*largest-c.Store.ActiveMemory(), c.Memory.MatchesSource()
	c.Mu.Unlock()
	if limit := c.Config().MaxMemory; limit > 0 && need > limit && !sameLimit {
		return fmt.Errorf("the source's data takes %s here: raise maxmemory, which is %s", info.Human(need), info.Human(limit))
	}
	if err := c.Memory.Demand(more); more > 0 && err != nil {
		return fmt.Errorf("the source's data takes %s here, and its largest key %s: %w", info.Human(need), info.Human(largest), err)
	}
	return nil
}

// replaceData makes the copy from the spool.
func (c *copier) replaceData() error {
	defer c.spool.Close()
	if err := c.write(c.checkEmpty); err != nil {
		return err
	}
	if err := c.Keep(c.ctx); err != nil {
		return err
	}
	if err := c.writeUnit(c.clear); err != nil {
		return err
	}
	if _, _, err := rdb.Keys(c.spool, c.Limits, c.add); err != nil {
		return err
	}
	if err := c.restore(); err != nil {
		return err
	}
	return c.write(func() error {
		c.SkipMessages() // a snapshot has none
		return c.complete()
	})
}

// checkEmpty keeps an empty snapshot from replacing keys. Intact data stays even if the source gets a key later.
func (c *copier) checkEmpty() error {
	const reason = "the source has no keys, and only holdfast follow --replace --force empties this group"
	switch {
	case c.progress.Keys > 0 || c.Store.Len() == 0 || c.Site.AllowEmpty:
		return nil
	case !c.Site.Intact:
		return errors.New(reason)
	}
	c.record(protocol.StreamPoint{}) // the position may be that of another source
	return c.stick(reason)
}

// writeUnit makes a unit of the copy. Its empty position keeps it out of a file of lost writes.
func (c *copier) writeUnit(f func() error) error {
	return c.write(func() (err error) {
		c.InUnit(func() {
			c.Mu.Begin(enginelock.Upkeep) // or a huge key would exceed busy-command-limit at one master after another
			if err = f(); !c.Unit.Empty() {
				c.record(protocol.StreamPoint{})
			}
		})
		return err
	})
}

// clear replaces the functions and deletes all keys. The functions come first, because receive cannot check them.
func (c *copier) clear() error {
	functions := rdb.AppendFunctions(nil, c.about.Functions)
	if err := c.Execute(&repl.Command{Args: [][]byte{[]byte("FUNCTION"), restoreWord, functions, []byte("FLUSH")}}); err != nil {
		return fmt.Errorf("cannot load the source's functions: %w", err)
	}
	next := c.Site
	next.Replacing, next.Intact = true, false
	c.Setup.SetSite(next)
	return c.Execute(&repl.Command{Args: [][]byte{[]byte("FLUSHALL"), []byte("ASYNC")}})
}

// add adds a key to the next unit, even if it has expired: only the source may decide that.
func (c *copier) add(k *rdb.Key) (err error) {
	var expire int64
	if k.Expires() {
		expire = max(k.Expire, 1)
	}
	// Growing a large buffer would keep the node from answering the sentinels, and the next master too.
	if size := k.Memory(); size > largeKey {
		if text, ok := k.Text(); ok {
			return c.setLong(k, text, expire)
		}
		c.text = append(make([]byte, 0, len(c.text)+size+size/8), c.text...)
	}
	name := len(c.text)
	c.text = append(c.text, k.Name...)
	ttl := len(c.text)
	c.text = strconv.AppendInt(c.text, expire, 10)
	payload := len(c.text)
	if c.text, err = k.AppendDump(c.text); err != nil {
		return fmt.Errorf("cannot copy key %.64q: %w", k.Name, err)
	}
	if len(c.text)-payload > resp.MaxStored {
		return fmt.Errorf("cannot copy key %.64q, which is larger than 4 GiB: split it at the source", k.Name)
	}
	c.unit = append(c.unit, repl.Command{DB: k.DB, Args: [][]byte{restoreWord, c.text[name:ttl], c.text[ttl:payload], c.text[payload:], absTTLWord}})
	if len(c.text) < unitBytes {
		return nil
	}
	return c.restore()
}

// setLong writes a long string directly from the decoded snapshot.
func (c *copier) setLong(k *rdb.Key, text []byte, expire int64) error {
	if err := c.Memory.Demand(2 * int64(len(text))); err != nil {
		return err
	}
	c.progress.Restored++
	return c.writeUnit(func() error {
		err := c.Execute(&repl.Command{DB: k.DB, Args: [][]byte{[]byte("SET"), k.Name, text}})
		if err == nil && expire != 0 {
			err = c.Execute(&repl.Command{DB: k.DB, Args: [][]byte{[]byte("PEXPIREAT"), k.Name, strconv.AppendInt(nil, expire, 10)}})
		}
		return err
	})
}

// restore executes the unit that add has collected.
func (c *copier) restore() error {
	if err := c.Memory.Demand(2 * int64(len(c.text))); err != nil {
		return err
	}
	return c.writeUnit(func() error {
		for i := range c.unit {
			if err := c.Execute(&c.unit[i]); err != nil {
				return fmt.Errorf("cannot copy key %.64q: %w", c.unit[i].Args[1], err)
			}
		}
		c.progress.Restored += int64(len(c.unit))
		c.report()
		c.unit, c.text = c.unit[:0], c.text[:0]
		if cap(c.text) > largeKey {
			c.unit, c.text = nil, nil
		}
		return nil
	})
}

// complete makes the group follow from the snapshot's position.
func (c *copier) complete() error {
	if _, err := c.importSetup([]byte(c.about.Setup)); err != nil {
		return err
	}
	c.InUnit(func() {
		c.lastWrite = protocol.StreamPoint{
			ID: c.sync.ID, Offset: c.sync.Offset, DB: max(c.about.StreamDB, 0), Epoch: max(c.about.DataEpoch, c.sync.Master.Epoch),
		}
		c.record(c.lastWrite)
		c.site = c.Site
		c.site.State, c.site.Replacing, c.site.AllowEmpty = protocol.SiteFollowing, false, false
		c.Setup.SetSite(c.site)
	})
	c.noteApplied()
	return nil
}
