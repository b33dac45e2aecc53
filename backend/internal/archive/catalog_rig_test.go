package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
)

// memoryStore is a store that tests change directly.
type memoryStore map[string]storedObject

type storedObject struct {
	data     []byte
	modified int64
}

func (m memoryStore) Put(_ context.Context, name string, _ io.ReaderAt, _ int64) error {
	m[name] = storedObject{} // only markers are stored this way
	return nil
}

func (m memoryStore) Get(_ context.Context, name string) (io.ReadCloser, error) {
	if o, ok := m[name]; ok {
		return io.NopCloser(bytes.NewReader(o.data)), nil
	}
	return nil, fs.ErrNotExist
}

func (m memoryStore) Stat(ctx context.Context, name string) error {
	_, err := m.Get(ctx, name)
	return err
}

func (m memoryStore) Entries(_ context.Context, dir string) (entries []string, _ error) {
	for _, name := range m.names() {
		if rest, ok := strings.CutPrefix(name, strings.TrimSuffix(dir, "/")+"/"); ok || dir == "" {
			entries = append(entries, strings.SplitAfter(rest, "/")[0])
		}
	}
	return slices.Compact(entries), nil
}

func (m memoryStore) List(_ context.Context, dir string) (objects []objectstore.Object, _ error) {
	for _, name := range m.names() {
		if dir == "" || strings.HasPrefix(name, dir+"/") {
			objects = append(objects, objectstore.Object{Name: name, Size: int64(len(m[name].data)), Modified: utc(m[name].modified)})
		}
	}
	return objects, nil
}

func (m memoryStore) Delete(_ context.Context, names ...string) error {
	for _, name := range names {
		delete(m, name)
	}
	return nil
}

func (m memoryStore) names() []string { return slices.Sorted(maps.Keys(m)) }

// origin is the true time at which each scenario begins.
const origin = 1_700_000_000

const (
	hour = 60 * 60
	day  = 24 * hour
	year = 365 * day
)

// simulation is a store, the true time, and the masters that write to the store.
type simulation struct {
	testing.TB
	store      memoryStore
	now        int64
	storeError int64 // of the store's clock
	serial     int
}

var testSegments SegmentWriter

func newSimulation(t testing.TB) *simulation {
	return &simulation{TB: t, store: memoryStore{}, now: origin}
}

// model is a master. Its data is the list of the writes that it has executed.
type model struct {
	*simulation
	group      string
	history    *repl.History
	stream     []byte
	writes     []modelWrite
	db         int
	clockError int64
	recorded   int64 // the time in the last record
	uploaded   uint64
	began      int64
	seen       []string
	known      []string // the strangers at the last listing
}

type modelWrite struct {
	text string
	end  uint64
	at   int64 // the true time
}

func (w *simulation) newID() string {
	w.serial++
	return fmt.Sprintf("%08x%032d", uint32(w.serial)*2654435761, 0)
}

// newMaster returns a master without data or ancestors, which has taken a snapshot.
func (w *simulation) newMaster(epoch uint64) *model {
	m := &model{simulation: w, group: "g", history: repl.NewHistory(w.newID(), epoch, 0)}
	m.skip()
	return m
}

// succeed returns a master that continues m's stream at offset, and has uploaded nothing yet.
func (m *model) succeed(offset, epoch uint64) *model {
	s := repl.NewStream(1)
	s.Reset(m.history, offset, 0)
	s.Continue(m.newID())
	history := *s.History()
	next := &model{simulation: m.simulation, group: m.group, history: &history, stream: slices.Clone(m.stream[:offset]), db: -1, recorded: m.recorded}
	next.writes = slices.DeleteFunc(slices.Clone(m.writes), func(w modelWrite) bool { return w.end > offset })
	next.append("PING", string(repl.AppendEpochPayload(nil, epoch, history.ID)))
	history.Epochs = []repl.EpochMark{{Epoch: epoch, Start: next.end()}}
	return next
}

// attach continues the backup as a new master does.
func (m *model) attach() *model {
	m.known = m.strangers()
	if c, ok := m.load().Continuation(m.history, m.end()); ok {
		m.uploaded = c.End
		m.tick()
		m.upload()
	} else {
		m.skip()
	}
	return m
}

// skip leaves a gap, and restarts the backup.
func (m *model) skip() {
	m.putEmptySegment()
	m.snapshotOnly()
}

func (m *model) putEmptySegment() {
	m.append("PING")
	m.tick()
	m.uploaded = m.end()
	m.putSegment()
}

func (m *model) end() uint64 { return uint64(len(m.stream)) }

func (m *model) term() Term { return Term{m.group, m.history.DataEpoch(), m.history.ID} }

func (m *model) append(words ...string) {
	m.stream = resp.AppendArray(m.stream, len(words))
	for _, word := range words {
		m.stream = resp.AppendBulk(m.stream, []byte(word))
	}
}

func (m *model) tick() {
	if clock := m.now + m.clockError; clock != m.recorded {
		m.recorded = clock
		m.append("PING", string(repl.BackupRecord{Time: clock, Uploaded: m.uploaded}.AppendPayload(nil)))
	}
}

// unit executes commands atomically.
func (m *model) unit(db int, commands ...string) {
	m.tick()
	if len(commands) > 1 {
		m.append("MULTI")
	} else if m.serial%3 == 0 {
		m.append("PING", "hf:mark:1:1")
	}
	if m.db != db {
		m.db = db
		m.append("SELECT", strconv.Itoa(db))
	}
	for _, c := range commands {
		m.append(strings.Split(c, " ")...)
	}
	if len(commands) > 1 {
		m.append("PING", "hf:mark:1:1:reply")
		m.append("EXEC")
	}
	for _, c := range commands {
		m.writes = append(m.writes, modelWrite{fmt.Sprint(db, " ", c), m.end(), m.now})
	}
}

// write executes one write a second, and uploads them.
func (m *model) write(seconds int) {
	for range seconds {
		m.now++
		m.set()
	}
	m.upload()
}

func (m *model) set() {
	m.serial++
	m.unit(m.serial/5%3, fmt.Sprint("SET k ", m.serial))
}

func (m *model) upload() {
	if m.uploaded < m.end() {
		m.putSegment()
	}
}

func (m *model) putSegment() {
	m.store[m.term().Segment(m.uploaded, m.end(), m.recorded)] = m.segment(m.uploaded, m.end())
	m.uploaded = m.end()
}

func (m *model) segment(from, to uint64) storedObject {
	var b bytes.Buffer
	m.began = cmp.Or(m.began, m.now+m.clockError)
	testSegments.Began, testSegments.Seen = m.began, m.seen
	if err := testSegments.Write(&b, m.history, from, 0, bytes.NewReader(m.stream[from:to])); err != nil {
		m.Fatal(err)
	}
	return storedObject{b.Bytes(), m.now + m.storeError}
}

func (m *model) snapshot() {
	m.snapshotOnly()
	m.upload()
}

// snapshotOnly stores the list of writes in a field of the snapshot's header.
func (m *model) snapshotOnly() {
	m.tick()
	w := rdb.NewWriter(false)
	w.Header(rdb.Info{StreamID: m.history.ID, StreamOffset: m.end(), DataEpoch: m.history.DataEpoch(), StreamDB: max(m.db, 0), Setup: m.data()})
	m.store[m.term().Snapshot(m.end(), m.recorded)] = storedObject{w.Seal(w.Take(rdb.Piece{}), true), m.now + m.storeError}
}

func (m *model) data() string { return m.dataAt(latest) }

// dataAt returns the data at the beginning of a true second.
func (m *model) dataAt(second int64) string {
	var b strings.Builder
	for _, w := range m.writes {
		if w.at < second {
			b.WriteString(w.text + ";")
		}
	}
	return b.String()
}

func (w *simulation) load() *Catalog {
	c, err := Load(w.Context(), w.store, "g")
	if err != nil {
		w.Fatal(err)
	}
	return c
}

// modelSink loads what Read returns.
type modelSink struct {
	strings.Builder
	db int // selected at the snapshot
}

func (s *modelSink) Place(aof.Place) error { return errors.New("unexpected annotation") }

func (s *modelSink) Snapshot(r *bufio.Reader) error {
	scratch, err := store.New(1)
	if err != nil {
		return err
	}
	defer scratch.Close()
	info, err := rdb.LoadUnder(r, scratch, rdb.Watch{})
	s.WriteString(info.Setup)
	s.db = info.StreamDB
	return err
}

func (s *modelSink) Unit(u *aof.Unit) error {
	for _, c := range u.Commands {
		if c.DB == aof.Unselected {
			c.DB = s.db
		}
		if c.Writes() {
			fmt.Fprintf(s, "%d %s;", c.DB, bytes.Join(c.Args, []byte(" ")))
		}
	}
	return nil
}

// restoreModel returns the data at a target, as the restore command would.
func restoreModel(ctx context.Context, c *Catalog, target Target) (data string, p Point, err error) {
	if p, err = c.Resolve(ctx, target); err != nil {
		return "", p, err
	}
	for err = ErrRetry; errors.Is(err, ErrRetry); {
		var r io.ReadCloser
		if r, err = c.Read(ctx, p, nil); err != nil {
			break
		}
		var sink modelSink
		err = aof.ReadStream(r, &sink)
		if closeErr := r.Close(); closeErr != nil {
			err = closeErr
		}
		data = sink.String()
	}
	return data, p, err
}

func atSecond(second int64) Target { return Target{Time: time.Unix(second, 0)} }

// expect restores a target, and returns its warnings.
func (w *simulation) expect(c *Catalog, target Target, want string) string {
	w.Helper()
	got, p, err := restoreModel(w.Context(), c, target)
	if err != nil || got != want {
		w.Fatalf("%+v (second %d): %v, %+v\n got %s\nwant %s\n%s", target, target.Time.Unix()-origin, err, p, got, want, w.describe(c))
	}
	return strings.Join(p.Warnings, " ")
}

func (w *simulation) expectError(c *Catalog, target Target, parts ...string) {
	w.Helper()
	_, p, err := restoreModel(w.Context(), c, target)
	if err == nil {
		w.Fatalf("%+v restores %+v\n%s", target, p, w.describe(c))
	}
	w.mentions(err.Error(), parts...)
}

func (w *simulation) mentions(text string, parts ...string) {
	w.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.Errorf("%q lacks %q", text, part)
		}
	}
}

// expectRanges compares the ranges, in seconds since origin.
func (w *simulation) expectRanges(c *Catalog, want string) {
	w.Helper()
	if got := shortRanges(c); got != want {
		w.Errorf("ranges %s, want %s", got, want)
	}
}

func shortRanges(c *Catalog) string {
	var all []string
	for _, r := range c.Ranges() {
		all = append(all, fmt.Sprintf("%d..%d", r.From.Unix()-origin, r.To.Unix()-origin)+map[bool]string{true: "(undone)"}[r.Undone])
	}
	return strings.Join(all, " ")
}

func (w *simulation) describe(c *Catalog) string {
	return "ranges " + shortRanges(c) + "\n" + strings.Join(w.store.names(), "\n")
}
