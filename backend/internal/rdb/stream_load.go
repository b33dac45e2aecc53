package rdb

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// stream reads a stream in any of its forms. An empty stream is a valid value.
func (l *loader) stream(kind byte) (store.Type, types.Root, error) {
	s := l.into.Space().NewStream()
	var miscounted bool
	err := l.streamNodes(&s)
	if err == nil {
		miscounted, err = l.streamLength(&s)
	}
	if err == nil {
		err = l.streamInfo(&s, kind)
	}
	if err == nil {
		err = l.groups(&s, kind)
	}
	if err == nil && (miscounted || kind == typeStream) {
		deriveCounters(&s)
	}
	if err == nil && kind >= typeStream4 {
		err = l.skipProducers()
	}
	if err != nil {
		s.Free()
		return store.None, types.Root{}, err
	}
	return store.Stream, s.Root(), nil
}

func (l *loader) streamNodes(s *types.Stream) error {
	nodes, err := l.number()
	for ; nodes > 0 && err == nil; nodes-- {
		err = l.streamNode(s)
	}
	return err
}

func (l *loader) streamNode(s *types.Stream) error {
	raw, err := l.text()
	if err != nil {
		return err
	}
	if len(raw) != types.StreamIDSize {
		return l.failf("a stream node's ID has an invalid length of %d bytes", len(raw))
	}
	master := types.RawStreamID(raw)
	defer l.into.Space().Unstage()
	listpack, err := l.textAt(l.into.Space().Stage)
	if err != nil {
		return err
	}
	return l.damage(listpack, s.LoadNode(master, l.widen(listpack)))
}

// streamLength reads the length that a stream declares, and reports whether it differs from the number
// of entries. Early versions of Redis 5 miscounted after trimming, and later versions carry the wrong
// length into every newer format. Redis refuses it only if the stream has no nodes.
func (l *loader) streamLength(s *types.Stream) (miscounted bool, err error) {
	length, err := l.number()
	if err != nil || l.damaged {
		return false, err
	}
	if nodes, _ := s.Nodes(); nodes == 0 && length > 0 {
		return false, l.failf("a stream declares %d entries but contains none", length)
	}
	return length != uint64(s.Len()), nil
}

// streamInfo reads a stream's boundary IDs and count of added entries. The oldest format (typeStream) has
// only the last ID.
func (l *loader) streamInfo(s *types.Stream, kind byte) (err error) {
	var info types.StreamInfo
	if info.Last, err = l.streamID(); err != nil || kind == typeStream {
		s.SetInfo(info)
		return err
	}
	if info.First, err = l.streamID(); err != nil {
		return err
	}
	if info.MaxDeleted, err = l.streamID(); err != nil {
		return err
	}
	info.Added, err = l.number()
	s.SetInfo(info)
	return err
}

// deriveCounters computes what depends on a stream's length from its entries, because the file lacks it or
// has it from a wrong length.
func deriveCounters(s *types.Stream) {
	info := s.Info()
	info.First, _ = s.Edge(false)
	info.Added = max(info.Added, info.Length)
	s.SetInfo(info)
	s.EachGroup(func(g types.Group) bool {
		g.SetEntriesRead(info.Number(g.LastID()))
		return true
	})
}

func (l *loader) groups(s *types.Stream, kind byte) error {
	groups, err := l.number()
	for ; groups > 0 && err == nil; groups-- {
		err = l.group(s, kind)
	}
	return err
}

func (l *loader) group(s *types.Stream, kind byte) error {
	b, err := l.text()
	if err != nil {
		return err
	}
	name := append([]byte(nil), b...)
	last, err := l.streamID()
	if err != nil {
		return err
	}
	read := int64(types.EntriesUnknown)
	if kind != typeStream {
		n, err := l.number()
		if err != nil {
			return err
		}
		read = int64(n)
	}
	g, ok := s.AddGroup(name, last, read)
	if !ok {
		return l.failf("duplicate consumer group %.64q", name)
	}
	if err := l.pending(g); err != nil {
		return err
	}
	return l.consumers(g, kind)
}

// pending reads the pending entries of a group. Their consumers follow later.
func (l *loader) pending(g types.Group) error {
	n, err := l.number()
	for ; n > 0 && err == nil; n-- {
		var id types.StreamID
		if id, err = l.rawID(); err != nil {
			return err
		}
		var delivered, count uint64
		if delivered, err = l.uint64(); err != nil {
			return err
		}
		if count, err = l.number(); err == nil && !g.LoadPending(id, int64(delivered), count) {
			err = l.failf("duplicate pending entry %v", id)
		}
	}
	return err
}

// consumers reads the consumers of a group. Together they must own all of its pending entries.
func (l *loader) consumers(g types.Group, kind byte) error {
	n, err := l.number()
	owned := 0
	for ; n > 0 && err == nil; n-- {
		var c types.Consumer
		if c, err = l.consumer(g, kind); err == nil {
			err = l.owned(g, c)
			owned += c.Pending()
		}
	}
	if err == nil && kind >= typeStream5 {
		n, err = l.released(g)
		owned += int(n)
	}
	if err == nil && owned != g.Pending() {
		err = l.failf("%d pending entries have no consumer", g.Pending()-owned)
	}
	return err
}

func (l *loader) consumer(g types.Group, kind byte) (c types.Consumer, err error) {
	b, err := l.text()
	if err != nil {
		return c, err
	}
	c, ok := g.AddConsumer(b, 0)
	if !ok {
		return c, l.failf("Duplicate stream consumer detected: %.64q", b)
	}
	seen, err := l.uint64()
	active := seen
	if err == nil && kind >= typeStream3 {
		active, err = l.uint64()
	}
	c.SetSeen(int64(seen))
	c.SetActive(int64(active))
	return c, err
}

func (l *loader) owned(g types.Group, c types.Consumer) error {
	n, err := l.number()
	if err != nil {
		return err
	}
	return l.assign(g, c, n)
}

// assign reads the IDs of n pending entries and gives the entries to consumer c.
func (l *loader) assign(g types.Group, c types.Consumer, n uint64) (err error) {
	for ; n > 0 && err == nil; n-- {
		var id types.StreamID
		if id, err = l.rawID(); err == nil && !g.LoadOwner(id, c) {
			err = l.failf("a consumer's pending entry %v is missing from its group or belongs to another consumer", id)
		}
	}
	return err
}

func (l *loader) streamID() (id types.StreamID, err error) {
	if id.Ms, err = l.number(); err == nil {
		id.Seq, err = l.number()
	}
	return id, err
}

// rawID reads a stream ID stored as fixed-size binary, without a length prefix.
func (l *loader) rawID() (types.StreamID, error) {
	b, err := l.full(types.StreamIDSize)
	if err != nil {
		return types.StreamID{}, err
	}
	return types.RawStreamID(b), nil
}

// number reads an integer that is stored in RDB length encoding.
func (l *loader) number() (uint64, error) {
	n, special, err := l.length()
	if err == nil && special {
		err = l.failf("expected a number, found an encoded string")
	}
	return n, err
}
