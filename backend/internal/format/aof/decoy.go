package aof

import (
	"bytes"
	"fmt"

	"holdfast/backend/internal/repl"
)

// Readers says which releases use a Place.
type Readers int

// Earlier releases skip the annotations of omitted messages. Their count of the offset falls short, and they
// would take the next true Place for a Gap. So files that omit messages give them other positions.
const (
	AllReleases     Readers = iota
	CurrentReleases         // the true position, in an annotation that earlier releases skip
	EarlierReleases         // their own count, under a replication ID that no node has; a leading zero marks the offset
)

const currentPrefix = "#HF="

// decoy keeps the files loadable for earlier releases:
//
//  1. A Place for EarlierReleases precedes the first omission in each file. Such a release therefore never
//     pairs a true replication ID with a wrong offset, and gets a full resync.
//  2. While their count falls short, a true Place is written for CurrentReleases only.
//  3. The first Place of a file gets no decoy. Until the rewrite ends, the previous file's is in effect, and
//     afterwards the base has the true position. So a rewrite makes the position true for all releases, if no
//     other decoy follows.
type decoy struct {
	drift uint64 // by how many bytes the count of earlier releases may fall short
	set   bool   // the current file has a Place for EarlierReleases, and no later one for AllReleases
}

// appendPlace appends the Place that earlier releases get for the true position p.
func (d *decoy) appendPlace(b []byte, p Place) []byte {
	d.set = true
	return fmt.Appendf(b, "%s%s:0%d:%d\r\n", placePrefix, repl.NewID(), p.Offset-min(p.Offset, d.drift), p.Epoch)
}

// translate returns head, which consists of annotations and SELECT commands, with its Places in the form
// that rules 2 and 3 require. opens says that head is the beginning of a file.
func (d *decoy) translate(head []byte, opens bool) (out []byte) {
	for line := range bytes.Lines(head) {
		note := Annotation(bytes.TrimRight(line, "\r\n"))
		p, ok := note.place()
		switch {
		case !ok:
			size, _ := note.omitted()
			d.drift += size
			out = append(out, line...)
		case d.drift == 0:
			d.set = false
			out = append(out, line...)
		default:
			if !opens || len(out) > 0 {
				out = d.appendPlace(out, p)
			}
			out = append(append(out, currentPrefix...), line[len(placePrefix):]...)
		}
	}
	return out
}

// rebased is called when a new base has replaced all files before the current one.
func (d *decoy) rebased() {
	if !d.set {
		d.drift = 0
	}
}
