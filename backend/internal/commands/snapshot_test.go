package commands

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

var snapshotRounds = flag.Int("snapshot-rounds", 10, "how many data sets TestSnapshotHasTheDataOfItsStart draws")

// rigEngine lets a snapshot of a rig take the smallest steps: one key, or one slice of a large key.
type rigEngine struct {
	sync.Mutex
	data *store.Store
	dir  string
	room int
}

func (e *rigEngine) Store() (*store.Store, error) { return e.data, nil }
func (e *rigEngine) CommandTime() int64           { return 0 }
func (e *rigEngine) Room() int                    { return e.room }
func (e *rigEngine) Dir() string                  { return e.dir }
func (e *rigEngine) KeyDelay() time.Duration      { return 1 }
func (e *rigEngine) Pressure() float64            { return 0 }

// receiver calls between before each write, while the snapshot waits for it.
type receiver struct {
	bytes.Buffer
	between func() error
}

func (w *receiver) Write(p []byte) (int, error) {
	if err := w.between(); err != nil {
		return 0, err
	}
	return w.Buffer.Write(p)
}

func newEncoder(asCommands bool) snapshot.Encoder {
	if asCommands {
		return snapshot.NewCommandWriter(false)
	}
	return rdb.NewWriter(true)
}

func (r *rig) snapshot(asCommands bool, room int, between func() error) ([]byte, error) {
	e, w := &rigEngine{data: r.Store, dir: r.t.TempDir(), room: room}, &receiver{between: between}
	err := snapshot.New(e).Take(r.t.Context(), newEncoder(asCommands), func() rdb.Info { return rdb.Info{} }, w)
	if files, _ := os.ReadDir(e.dir); len(files) > 0 {
		r.t.Errorf("%s is left", files[0].Name())
	}
	return w.Bytes(), err
}

// snapshotAtOnce encodes all data in one step, and so freezes nothing.
func (r *rig) snapshotAtOnce(asCommands bool) []byte {
	enc := newEncoder(asCommands)
	enc.Header(rdb.Info{})
	walk, err := r.Store.StartWalk(enc.Entry)
	if err == nil {
		_, err = walk.Step(math.MaxInt)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return enc.Seal(enc.Take(rdb.Piece{}), true)
}

func (r *rig) selectDB(db int) { r.DB, r.DBNum = r.Store.DB(db), db }

// contentOf loads a snapshot and returns its content.
func contentOf(t *testing.T, file []byte, asCommands bool) string {
	r := newRig(t)
	defer r.Store.Close()
	if asCommands {
		r.replayBase(file)
	} else if _, err := rdb.LoadWhole(bytes.NewReader(file), r.Store, rdb.Watch{}); err != nil {
		t.Fatal(err)
	}
	return r.content()
}

func (r *rig) replayBase(file []byte) {
	for len(file) > 0 {
		n, err := new(resp.Replies).Next(file)
		if n == 0 || err != nil {
			r.t.Fatalf("no command at %.60q: %v", file, err)
		}
		request := parse(r.t, file[:n]).Strings()
		if file = file[n:]; request[0] == "SELECT" {
			r.selectDB(int(request[1][0] - '0'))
		} else if reply := r.do(request...); reply[0] == '-' {
			r.t.Fatalf("%.20q: %s", request, reply)
		}
	}
}

// content returns the digest of the data and what that leaves out: expiries and consumer groups.
func (r *rig) content() string {
	r.Store.ExpireAll()
	lines := []string{fmt.Sprint(r.Store.Digest())}
	for db := range r.Store.Databases() {
		r.selectDB(db)
		for _, key := range parse(r.t, r.do("KEYS", "*")).Strings() {
			lines = append(lines, fmt.Sprint(db, key, r.line("PEXPIRETIME "+key), string(r.do("XINFO", "STREAM", key, "FULL", "COUNT", "0"))))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// checkNothingRetained finishes what a snapshot has left to Tidy.
func (r *rig) checkNothingRetained() {
	for r.Store.Tidy(1000) {
	}
	if shared, pending := r.Store.Space().Arena.Sharing(), r.Store.PendingMemory(); shared || pending != 0 || r.Store.Walking() {
		r.t.Fatalf("after the snapshot: blocks are shared: %v, %d bytes are pending", shared, pending)
	}
}

// In these requests N is a number below churnSize, n one below 4, OFF an offset, V a value and KEY the
// name of a large key.
var (
	churnKeys = []string{"string", "hll", "list", "hash", "set", "zset", "stream"}

	churnEdits = []string{
		"SETRANGE string OFF V", "APPEND string V", "SETBIT string OFF 1", "BITFIELD string SET i64 OFF N INCRBY u9 32765 N",
		"INCR string", "PFCOUNT hll", "PFADD hll V",
		"LPUSH list V", "RPUSH list V V", "LPOP list n", "RPOP list n", "LSET list N V", "LINSERT list BEFORE N V",
		"LREM list 0 N", "LREM list -1 N", "LMOVE list list LEFT RIGHT", "LMOVE list other RIGHT LEFT",
		"HSET hash N V", "HSET hash V V", "HDEL hash N N", "HINCRBY hash N 1", "HINCRBYFLOAT hash N 0.5",
		"SADD set N V", "SREM set N N", "SMOVE set others N",
		"ZADD zset N N", "ZADD zset N V", "ZINCRBY zset 0.1 N", "ZREM zset N", "ZPOPMIN zset n", "ZPOPMAX zset",
		"XADD stream * f V", "XDEL stream N N", "XACK stream n N N N", "XREADGROUP GROUP n n COUNT 3 STREAMS stream >",
		"XREADGROUP GROUP n n COUNT 3 STREAMS stream N", "XCLAIM stream n n 0 N N FORCE", "XAUTOCLAIM stream n n 0 N COUNT 5",
		"XGROUP CREATECONSUMER stream n V", "XGROUP SETID stream n N", "XGROUP CREATE stream n N",
		"SET N V", "DEL N", "EXPIRE KEY 100000", "PERSIST KEY",
	}
	churnUpheavals = []string{
		"LTRIM list N N", "LTRIM list -2 -1", "ZREMRANGEBYRANK zset N N", "ZREMRANGEBYSCORE zset 3 +inf",
		"XTRIM stream MAXLEN N", "XTRIM stream MINID N", "XGROUP DESTROY stream n", "XGROUP DELCONSUMER stream n n",
		"DEL KEY", "SET KEY V", "SET KEY V KEEPTTL", "PEXPIRE KEY 1", "RENAME KEY KEY", "MOVE KEY 1", "MOVE KEY 0",
		"COPY KEY KEY REPLACE", "SUNIONSTORE set set others", "BITOP NOT string string", "SETRANGE string 900000 V",
		"SWAPDB 0 1",
	}
	churnFlushes = []string{"FLUSHDB", "FLUSHALL"}
)

const churnSize = 1100 // more elements than a snapshot encodes at once

// churn changes large keys at random. Its twin gets the same changes, and is never saved.
type churn struct {
	*rand.Rand
	live, twin *rig
}

func (c *churn) both(f func(r *rig)) { f(c.live); f(c.twin) }

func (c *churn) word(w string) string {
	switch w {
	case "N":
		return strconv.Itoa(c.IntN(churnSize))
	case "n":
		return strconv.Itoa(c.IntN(4))
	case "OFF":
		return strconv.Itoa(c.IntN(300_000))
	case "KEY":
		return churnKeys[c.IntN(len(churnKeys))]
	case "V":
		if c.IntN(1000) == 0 {
			return strings.Repeat(c.word("OFF"), c.IntN(60_000))
		}
		return strings.Repeat(c.word("N"), 1+c.IntN(2)*c.IntN(30))
	}
	return w
}

func (c *churn) run(pattern string) {
	request := strings.Fields(pattern)
	for i, w := range request {
		request[i] = c.word(w)
	}
	if got, want := c.live.do(request...), c.twin.do(request...); !bytes.Equal(got, want) {
		c.live.t.Fatalf("%.20q: %.100q, but %.100q without a snapshot", request, got, want)
	}
}

func (c *churn) fill(db int) {
	c.both(func(r *rig) { r.selectDB(db) })
	c.run("SETRANGE string 300000 V")
	c.run("PFADD hll V")
	c.run("SETRANGE hll 140000 V")
	for i := 1; i <= churnSize; i++ {
		for _, p := range []string{"RPUSH list V", "HSET hash # V", "SADD set #", "ZADD zset N #", "XADD stream # f V"} {
			c.run(strings.Replace(p, "#", strconv.Itoa(i), 1))
		}
	}
	c.run("XGROUP CREATE stream 0 0")
	c.run("XGROUP CREATE stream 1 0")
	for range 200 {
		c.run("XREADGROUP GROUP n n COUNT 20 STREAMS stream >")
		c.run(churnEdits[c.IntN(len(churnEdits))])
	}
}

// change makes one change, or does a part of the node's background work.
func (c *churn) change() {
	db := c.IntN(2)
	c.both(func(r *rig) {
		r.selectDB(db)
		r.Now++
		r.Store.SetNow(r.Now)
	})
	switch lot := c.IntN(10_000); {
	case lot < 1:
		c.run(churnFlushes[c.IntN(len(churnFlushes))])
	case lot < 100:
		c.run(churnUpheavals[c.IntN(len(churnUpheavals))])
	case lot < 120:
		c.live.Store.Evict()
	case lot < 200:
		c.twin.do(append([]string{"SREM", "set", "none"}, parse(c.live.t, c.live.do("SPOP", "set", "30")).Strings()...)...)
	case lot < 600:
		c.live.Store.Tidy(c.IntN(300))
		c.live.Store.Compact(c.IntN(1000))
	default:
		c.run(churnEdits[c.IntN(len(churnEdits))])
	}
}

// save takes a snapshot between changes and checks it. The receiver fails after so many writes.
func (c *churn) save(t *testing.T, asCommands bool, writes int) {
	gone := errors.New("the receiver is gone")
	want := contentOf(t, c.live.snapshotAtOnce(asCommands), asCommands)
	room, rate := 4<<10<<(4*c.IntN(4)), 2<<c.IntN(5)
	file, err := c.live.snapshot(asCommands, room, func() error {
		for range c.IntN(rate) {
			c.change()
		}
		if writes--; writes < 0 {
			return gone
		}
		return nil
	})
	if writes >= 0 && (err != nil || contentOf(t, file, asCommands) != want) {
		t.Fatalf("the snapshot does not have the data of its start (error: %v)", err)
	}
	for range 100 {
		c.change()
	}
	c.live.checkNothingRetained()
}

// Whatever happens to large keys during a snapshot, it has the data of its start, commands behave as
// without it, and no memory stays behind.
func TestSnapshotHasTheDataOfItsStart(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed := newSeed(t)
	for round := range few(snapshotRounds) {
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			c := churn{rand.New(rand.NewPCG(seed, uint64(round))), newRig(t), newRig(t)}
			c.live.Store.Hooks.Evicted = func(db int, key []byte) { c.twin.Store.DB(db).Delete(key) }
			c.fill(0)
			c.fill(1)
			if round%3 == 0 {
				c.save(t, false, c.IntN(100))
			}
			c.save(t, round%2 == 1, math.MaxInt)
			if c.live.content() != c.twin.content() {
				t.Error("the snapshot has changed the data")
			}
		})
	}
}

// A large key is encoded in slices. While the receiver does not read, commands can change all of the
// key, and the snapshot keeps only a fraction of it in memory.
func TestSnapshotOfLargeKeyIsBounded(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const elements, size, room = 4000, 4000 * 1000, 64 << 10
	for name, c := range map[string]struct{ fill, change string }{
		"string":        {"APPEND k V", "SETRANGE k #000 x"},
		"renamed":       {"APPEND k V", "RENAME k other; EXPIRE other 1000; SETRANGE other #000 x"},
		"list":          {"RPUSH k V", "LSET k # V"},
		"queue":         {"RPUSH k V", "RPOP k; LPUSH k V"},
		"one command":   {"RPUSH k V x", "LREM k 0 x; RENAME k other"},
		"hash":          {"HSET k # V", "HSET k # xV"},
		"set":           {"SADD k #V", "SREM k #V; SADD k x#V"},
		"sorted set":    {"ZADD k # #V", "ZINCRBY k 1 #V"},
		"stream":        {"XADD k # f V", "XDEL k #; XADD k * f V"},
		"replaced":      {"HSET k # V", "DEL k; HSET other # V"},
		"replaced text": {"APPEND k V", "SET k x; SET # V"},
	} {
		t.Run(name, func(t *testing.T) {
			r, value, peak := newRig(t), strings.Repeat("v", 1000), int64(0)
			run := func(requests string, i int) {
				for request := range strings.SplitSeq(strings.ReplaceAll(requests, "#", strconv.Itoa(i)), ";") {
					r.do(strings.Fields(strings.ReplaceAll(request, "V", value))...)
				}
				r.Store.Tidy(1000)
				peak = max(peak, r.Store.UsedMemory()+r.Store.PendingMemory())
			}
			for i := range elements {
				run(c.fill, i+1)
			}
			want, before, left, retained := r.Store.Digest(), peak, elements, int64(0)
			file, err := r.snapshot(false, room, func() error {
				for ; left > 0; left-- {
					run(c.change, left)
					retained = max(retained, r.Store.PendingMemory())
				}
				return nil
			})
			if err != nil || !strings.Contains(contentOf(t, file, false), fmt.Sprint(want)) {
				t.Errorf("the snapshot does not have the data of its start (error: %v)", err)
			}
			if retained == 0 && name != "one command" { // that one has read the rest itself
				t.Error("the key was encoded in one step")
			}
			if extra := peak - max(before, r.Store.UsedMemory()); extra > room+size/6 {
				t.Errorf("the snapshot took %d bytes more for a key of %d", extra, size)
			}
			r.checkNothingRetained()
		})
	}
}
