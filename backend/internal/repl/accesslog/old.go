package accesslog

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/resp"
)

// Nodes up to 0.4.0 know only REPLCONF READS db counter key …, which a replica sends to its master.

const (
	oldMaxKey     = 512
	oldKeysAtOnce = 64                 // such a master disconnects a replica for a message above 64 KiB
	oldKeyPeriod  = time.Second / 4096 // more keys would delay the acknowledgements
	oldOrigin     = 1                  // the bit of an origin that Report.Old tests
)

// Old reports whether the accesses are those of such a replica. It sends a key's LFU counter even if that has not risen.
func (r Report) Old() bool { return parseID(r).origin&oldOrigin != 0 }

// JoinOld is like Join for a master up to 0.4.0. It gets only new reports, since it could not recognize a repeated one.
func (l *Log) JoinOld(wake func()) *Peer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.join(&Peer{log: l, wake: wake, had: serials{}, next: l.end(), old: true})
}

// oldMessages encodes a random sample of the records, as large as the peer's quota allows.
func (p *Peer) oldMessages(records Records, now time.Time) []byte {
	unused := min(now.Sub(p.quotaFrom), time.Second)
	var sample []Records // each begins with a chosen access
	for seen := 0; len(records) > 0; {
		access := records
		if _, key, _, ok := records.Next(); !ok || len(key) > oldMaxKey {
			continue
		}
		if seen++; unused >= oldKeyPeriod {
			sample, unused = append(sample, access), unused-oldKeyPeriod
		} else if i := rand.IntN(seen); i < len(sample) {
			sample[i] = access
		}
	}
	p.quotaFrom = now.Add(-unused)
	out := []byte{} // nil would mean that no other report waits
	for part := range slices.Chunk(sample, oldKeysAtOnce) {
		words := []string{"REPLCONF", "READS"}
		for _, access := range part {
			db, key, counter, _ := access.Next()
			words = append(words, strconv.Itoa(db), strconv.Itoa(int(counter)), string(key))
		}
		out = resp.AppendCommand(out, words...)
	}
	return out
}

// ReceiveOld takes the arguments of a replica's REPLCONF READS, and skips those that are invalid. now is in Unix ms.
func (l *Log) ReceiveOld(now int64, words [][]byte) {
	var records Records
	for ; len(words) >= 3; words = words[3:] {
		db, badDB := strconv.ParseUint(string(words[0]), 10, 31)
		counter, badCounter := strconv.ParseUint(string(words[1]), 10, 8)
		if badDB == nil && badCounter == nil {
			records = records.add(int(db), words[2], uint8(counter))
		}
	}
	replica := &Peer{log: l}
	replica.publish(l.origin|oldOrigin, now, records)
}
