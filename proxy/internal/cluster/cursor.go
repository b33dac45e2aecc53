package cluster

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strconv"

	"holdfast/backend/resp"
)

// SCAN walks the masters one after another. The client's cursor holds the whole state, so the client can
// continue at another proxy or after a reload:
//
//	cursor = ((node's cursor × number of masters + master's position) × passes + pass) << tagBits | tag
//
// A node's cursor is valid only in the process that issued it, and a position only until slots move. The
// tag is a hash of both. If it no longer matches, the scan starts over, because SCAN may repeat keys but
// must not skip any.
//
// During a resharding, which can take hours, no pass would ever finish. So the last pass ignores slots that
// move, as long as the masters keep their order. It can miss the keys of those slots, and no others.
//
// The node's cursor takes the high bits. Cursors therefore usually stay below 2^53, the limit for clients
// that use floating-point numbers.
const (
	passes  = 4
	tagBits = 18
	tagMask = 1<<tagBits - 1
)

// ScanOrder encodes and decodes the SCAN cursors of one layout.
type ScanOrder struct {
	Layout      *Layout
	hash        uint32 // of the assignment of slots to positions; the same in all proxies
	mastersHash uint32 // of the order of the masters, for the last pass
}

// ScanPosition is the point that a scan has reached. The zero value is the start.
type ScanPosition struct {
	Master int    // an index into Layout.Masters
	Cursor uint64 // that master's own cursor
	Pass   int    // how often the scan has started over; it stops rising at the last pass
}

// NewScanOrder returns the order for a layout that has at least one master. It visits every slot.
func NewScanOrder(l *Layout) *ScanOrder {
	positions := make([]uint16, len(l.Shards))
	var ids []byte
	for i, shard := range l.Masters() {
		ids = append(ids, l.Shards[shard].Master.RunID...)
		positions[shard] = uint16(i)
	}
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 2+2*Slots), uint16(len(l.Masters())))
	for slot := range Slots {
		if shard := l.Owner(slot); shard != NoShard {
			b = binary.BigEndian.AppendUint16(b, positions[shard])
		}
	}
	return &ScanOrder{l, crc32.ChecksumIEEE(b), crc32.ChecksumIEEE(ids)}
}

// Position decodes a cursor. Any number yields a position; Issued tells whether it means anything.
func (o *ScanOrder) Position(cursor uint64) ScanPosition {
	n, masters := cursor>>tagBits/passes, uint64(len(o.Layout.Masters()))
	return ScanPosition{int(n % masters), n / masters, int(cursor >> tagBits % passes)}
}

// StartOver returns the cursor at which a scan begins its next pass. It is valid in every layout.
func (at ScanPosition) StartOver() uint64 { return uint64(min(at.Pass+1, passes-1)) << tagBits }

// Cursor encodes a position. process identifies the server process that issued at.Cursor. fits is false if
// the result would exceed the signed 64-bit integer in which many clients store it.
func (o *ScanOrder) Cursor(at ScanPosition, process string) (cursor uint64, fits bool) {
	masters := uint64(len(o.Layout.Masters()))
	if at.Cursor >= math.MaxInt64>>tagBits/passes/masters {
		return 0, false
	}
	if at.Cursor == 0 {
		process = "" // every process can start at 0
	}
	hash := o.hash
	if at.Pass == passes-1 {
		hash = o.mastersHash
	}
	tag := 1 + crc32.Update(hash, crc32.IEEETable, []byte(process))%tagMask // never 0, which ends a scan
	return ((at.Cursor*masters+uint64(at.Master))*passes+uint64(at.Pass))<<tagBits | uint64(tag), true
}

// Issued reports whether a scan can continue from cursor, given the server process that is now the master
// at the cursor's position.
func (o *ScanOrder) Issued(cursor uint64, process string) bool {
	again, _ := o.Cursor(o.Position(cursor), process)
	return cursor>>tagBits < passes || cursor == again // the start of a pass needs no tag
}

// ScanPage collects the keys for one reply to SCAN. The zero value is an empty page.
type ScanPage struct {
	keys    int
	encoded []byte
}

// Add adds the keys from a node's reply to SCAN, and returns the node's next cursor. ok is false for any
// other reply.
func (p *ScanPage) Add(frame []byte) (next uint64, ok bool) {
	lines := bytes.SplitN(frame, crlf, 4) // the array's header, the cursor's length, the cursor, the keys
	if len(lines) < 4 {
		return 0, false
	}
	next, err := strconv.ParseUint(string(lines[2]), 10, 64)
	if err != nil {
		return 0, false
	}
	n, keys := cutArray(lines[3])
	p.keys, p.encoded = p.keys+n, append(p.encoded, keys...)
	return next, true
}

// fullPage is the size in bytes at which a page takes no keys from further masters, whatever the COUNT.
const fullPage = 64 << 10

// IsFull reports whether the page has enough keys for a request with the given COUNT.
func (p *ScanPage) IsFull(count int) bool { return p.keys >= count || len(p.encoded) >= fullPage }

// Reply returns the client's reply.
func (p *ScanPage) Reply(cursor uint64) []byte {
	b := resp.AppendBulkInt(resp.AppendArray(nil, 2), int64(cursor))
	return append(resp.AppendArray(b, p.keys), p.encoded...)
}

// ScanCount returns the COUNT option of a SCAN request, or its default.
func ScanCount(args [][]byte) int {
	count := 10
	for i := 2; i+1 < len(args); i += 2 {
		if lower(args[i]) == "count" {
			count, _ = strconv.Atoi(string(args[i+1])) // the node rejects a bad number
		}
	}
	return count
}
