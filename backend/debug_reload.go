package backend

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/script"
	"holdfast/backend/internal/store"
)

// reloading holds the options of DEBUG RELOAD.
type reloading struct {
	noSave  bool // load the file without writing it first
	noFlush bool // keep the existing keys
	merge   bool // loaded keys and function libraries replace existing ones of the same name
}

// debugReload saves the data and loads it again, all under the engine lock.
func debugReload(s *session, x *commands.Ctx) {
	var how reloading
	for _, option := range x.Args[2:] {
		switch strings.ToLower(string(option)) {
		case "nosave":
			how.noSave = true
		case "noflush":
			how.noFlush = true
		case "merge":
			how.merge = true
		default:
			x.Err("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.")
			return
		}
	}
	if !x.Affords(2 * s.node.Store.UsedMemory()) { // twice the data size: once for the snapshot, which is built in memory, and once for the reloaded copy
		return
	}
	s.node.Mu.Begin(enginelock.Upkeep)
	if err := s.node.reload(how); err != nil {
		s.node.Log.Warn("DEBUG RELOAD failed", "err", err)
		x.Err("ERR Error trying to load the RDB dump, check server logs.")
		return
	}
	s.node.Log.Warn("DB reloaded by DEBUG RELOAD")
	x.OK()
}

func (n *Node) reload(how reloading) error {
	if err := n.Fitness.Err(); err != nil {
		return err
	}
	name := filepath.Join(n.Config().Dir, n.Config().DBFilename)
	if !how.noSave {
		if err := n.saveAtOnce(name); err != nil {
			return err
		}
	}
	fresh, info, err := n.loading.ReadSnapshot(name)
	if err != nil {
		return err
	}
	if how.noSave {
		n.Files.Adopt(name, nil)
		n.backup.NoteUnrecorded()
		n.watchProof.NoteUnrecorded()
	}
	if how.noFlush {
		defer fresh.Close()
		return n.addData(fresh, info, how.merge)
	}
	if err := n.replaceFunctions(info.Functions); err != nil {
		fresh.Close()
		return err
	}
	n.replaceStore(fresh).Close()
	return nil
}

// saveAtOnce writes the snapshot file without releasing the engine lock.
func (n *Node) saveAtOnce(name string) error {
	enc := persist.NewEncoder(n.Config())
	walk, err := n.Store.StartWalk(enc.Entry)
	if err != nil {
		return err
	}
	enc.Header(n.saves.Header())
	if _, err := walk.Step(math.MaxInt); err != nil {
		return err
	}
	temp := name + ".reload"
	if err := os.WriteFile(temp, enc.Seal(enc.Take(rdb.Piece{}), true), 0o640); err != nil {
		return err
	}
	return n.Files.Update(name, func() error { return os.Rename(temp, name) })
}

var errConflict = errors.New("the snapshot contains a key that already exists in memory; add MERGE to DEBUG RELOAD to overwrite such keys")

// addData adds loaded data to the current data.
func (n *Node) addData(fresh *store.Store, info rdb.Info, merge bool) error {
	policy := script.Append
	if merge {
		policy = script.Replace
	} else if err := walkAll(fresh, func(db int, key []byte, _ store.Value, _ int64) error {
		if n.Store.DB(db).Has(key) {
			return errConflict
		}
		return nil
	}); err != nil {
		return err
	}
	codes := make([][]byte, len(info.Functions))
	for i, code := range info.Functions {
		codes[i] = []byte(code)
	}
	if fail := n.scripts.Restore(&scriptHost{s: &n.origin}, codes, policy); fail != "" {
		return errors.New(fail)
	}
	var payload []byte
	return walkAll(fresh, func(db int, key []byte, v store.Value, expire int64) (err error) {
		if payload, err = rdb.AppendDump(payload[:0], v); err != nil {
			return err
		}
		copied, err := rdb.Undump(n.Store, payload, rdb.Undumping{})
		if err != nil {
			return err
		}
		return copied.Put(n.Store.DB(db), bytes.Clone(key), expire)
	})
}

// walkAll calls f with every key.
func walkAll(s *store.Store, f store.Sink) error {
	walk, err := s.StartWalk(f)
	if err == nil {
		_, err = walk.Step(math.MaxInt)
	}
	return err
}
