package usage

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"

	"holdfast/backend/protocol"
)

const (
	tableSize = 1024 // rows of a table
	maxRows   = 64   // rows that a report has at most by requests, and again by bytes
	maxName   = 256  // bytes that are kept of a key or another name
)

// subject is what a row counts: a user, a client, a key, or a client's use of a key.
type subject struct {
	name   protocol.TopText
	db     int
	client int64
}

type row struct {
	protocol.TopRow
	credit [2]int64 // the requests and bytes that evictions have not yet subtracted
}

// table finds the subjects with the most requests and bytes in bounded memory, by the algorithm of Misra and Gries.
// A count is too low by at most 4/tableSize of the sum of all.
type table map[subject]*row

func (t table) add(s subject, by *protocol.TopClient, requests, bytes int64) {
	r := t[s]
	if r == nil {
		if len(t) == tableSize {
			t.evict()
		}
		r = &row{TopRow: protocol.TopRow{Name: s.name, DB: s.db}}
		t[s] = r
	}
	r.Client, r.Requests, r.Bytes = by, r.Requests+requests, r.Bytes+bytes
	r.credit = [2]int64{r.credit[0] + requests, r.credit[1] + bytes}
}

// evict keeps the top quarter by each measure. These rows lose credit too, so that a key that becomes hot later can
// overtake them.
func (t table) evict() {
	var cut [2]int64
	for measure := range cut {
		credits := make([]int64, 0, tableSize)
		for _, r := range t {
			credits = append(credits, r.credit[measure])
		}
		slices.Sort(credits)
		cut[measure] = credits[tableSize*3/4]
	}
	for s, r := range t {
		if r.credit = [2]int64{max(0, r.credit[0]-cut[0]), max(0, r.credit[1]-cut[1])}; r.credit == [2]int64{} {
			delete(t, s)
		}
	}
}

func (t table) rows() (all []protocol.TopRow) {
	for _, r := range t {
		all = append(all, r.TopRow)
	}
	return busiest(all)
}

// busiest returns the rows that are among the first by bytes or by requests, sorted by requests.
func busiest(rows []protocol.TopRow) []protocol.TopRow {
	slices.SortFunc(rows, byBytes)
	slices.SortFunc(rows[min(maxRows, len(rows)):], byRequests)
	rows = append([]protocol.TopRow{}, first(rows, 2*maxRows)...)
	slices.SortFunc(rows, byRequests)
	return rows
}

func byBytes(a, b protocol.TopRow) int {
	return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
}

func byRequests(a, b protocol.TopRow) int {
	return cmp.Or(cmp.Compare(b.Requests, a.Requests), byBytes(a, b))
}

func first[T any](all []T, n int) []T { return all[:min(n, len(all))] }

// Shorten copies the beginning of a name. A checksum tells long names with the same beginning apart.
func Shorten[T string | []byte](name T) protocol.TopText {
	if len(name) <= maxName {
		return protocol.TopText(name)
	}
	return protocol.TopText(fmt.Sprintf("%s... (%d more bytes, CRC %08x)", name[:maxName], len(name)-maxName, crc32.ChecksumIEEE([]byte(name))))
}
