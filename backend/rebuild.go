package backend

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
	"holdfast/conf"
)

// Rebuild loads one append-only file, or a snapshot followed by a replication stream, and writes the result
// as a snapshot in RDB format. It returns the number of keys, and how many of them have expired by now. It
// needs memory for the data, but opens no port and writes no file. After an error the output is incomplete.
//
// Nothing expires: keys and hash fields keep their expiry times, even if these have passed. The snapshot
// has the functions, and the scripts, users and settings of the group.
//
// The snapshot begins a history of its own, with a new replication ID and a new lineage, and belongs to no
// epoch. A node that starts with it therefore has more data than an empty node, and never resyncs partially
// with a node of the original history: whichever of the two follows the other saves its data first.
func Rebuild(ctx context.Context, appendOnly io.Reader, snapshot io.Writer) (keys, expired int, err error) {
	r, err := newRebuilder()
	if err != nil {
		return 0, 0, err
	}
	defer r.close()
	if err := aof.ReadStream(&rebuildInput{ctx, appendOnly, r}, r); err != nil {
		return 0, 0, fmt.Errorf("cannot load the data: %w", err)
	}
	if expired, err = r.save(ctx, snapshot); err != nil {
		return 0, 0, fmt.Errorf("cannot write the snapshot: %w", err)
	}
	return r.n.Store.Len(), expired, nil
}

// rebuilder is an aof.Sink that replays into a node which has no role and is never started.
type rebuilder struct {
	n     *Node
	setup *groupsetup.Summary

	db     int    // database of the commands before the first SELECT
	placed bool   // the input has given a replication offset
	offset uint64 // replication offset at the end of the last unit

	inBase  bool      // the snapshot is being loaded
	pending int64     // bytes read since the end of the last unit
	units   int       // units replayed
	checked time.Time // when the memory limits were last read
}

func newRebuilder() (*rebuilder, error) {
	cfg := conf.Default[conf.NodeConfig]()
	cfg.Save, cfg.BusyReply = nil, 0
	n := blankNode(conf.Of(cfg), slog.New(slog.DiscardHandler))
	var err error
	if n.users, err = groupsetup.UsersIn(&cfg).Start(n.Log); err != nil {
		return nil, err
	}
	if n.Store, err = n.newStore(); err != nil {
		return nil, err
	}
	n.SharedRole.Store(&role.State{})
	n.wire(&cfg)
	n.origin = session{node: n, proto: 2, authed: true}
	n.prepareContexts(&cfg)
	n.timing.configure(&cfg)
	n.commands.register()
	n.memory.Watch()
	n.Loading.Store(true)
	n.setApplying(true)
	n.tick()
	r := &rebuilder{n: n, setup: groupsetup.NewSummary(n.scripts.Engine)}
	n.ctx.replay.Memory = &commands.Memory{Ask: r.refusal}
	return r, nil
}

// refusal implements commands.Memory.Ask. A replica must apply a command at any cost, but Rebuild can fail.
func (r *rebuilder) refusal(bytes int64) string {
	if err := r.n.memory.Guard.Demand(bytes); err != nil {
		return "ERR " + err.Error()
	}
	return ""
}

// firstOffset is the replication offset of a rebuilt snapshot. It is above that of an empty node.
const firstOffset = 1

func (r *rebuilder) save(ctx context.Context, w io.Writer) (expired int, err error) {
	data, now := r.n.Store, time.Now()
	enc := &expiredCounter{Writer: rdb.NewWriter(true), now: now.UnixMilli()}
	err = snapshot.WriteStill(ctx, data, enc, rdb.Info{
		RedisVersion: RedisVersion, Created: now.Unix(), UsedMemory: data.UsedMemory(), Keys: rdb.CountKeys(data),
		StreamID: repl.NewID(), StreamOffset: firstOffset, ScanOrder: store.NewScanOrder().Secret(),
		Functions: r.n.scripts.Codes(), Setup: r.setup.String(),
	}, w)
	return enc.expired, err
}

// expiredCounter is a snapshot.Encoder that counts the keys whose expiry time has passed.
type expiredCounter struct {
	*rdb.Writer
	now     int64
	expired int
}

func (c *expiredCounter) Entry(db int, key []byte, v store.Value, expire int64) error {
	if expire != store.NoExpire && expire < c.now {
		c.expired++
	}
	return c.Writer.Entry(db, key, v, expire)
}

func (r *rebuilder) close() {
	n := r.n
	n.Tasks.Cancel()
	n.Feeds.Close()
	n.scripts.end()
	n.Store.Close()
	n.memory.Guard.Close()
}

// rebuildInput reads the input of Rebuild. It fails when its context ends, or when a unit, which is
// buffered whole, does not fit into memory.
type rebuildInput struct {
	ctx context.Context
	in  io.Reader
	r   *rebuilder
}

func (i *rebuildInput) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	if r := i.r; r.pending > largeUnit && !r.inBase {
		if err := r.n.memory.Guard.Demand(r.pending + r.pending/2); err != nil { // the buffer is copied as it grows
			return 0, err
		}
	}
	n, err := i.in.Read(p)
	i.r.pending += int64(n)
	return n, err
}
