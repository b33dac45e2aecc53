package accesslog

import (
	"math"
	"strconv"

	"holdfast/backend/resp"
)

// Nodes up to 0.4.0 know only REPLCONF READS db counter key …, which a replica sends to its master.

const oldMaxKey = 32 << 10 // such a master disconnects a replica for a message above 64 KiB

// JoinOld is like Join for a master up to 0.4.0. It gets only new reports, since it could not recognize a repeated one.
func (l *Log) JoinOld(wake func()) *Peer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.join(&Peer{log: l, wake: wake, had: serials{}, next: l.end(), old: true})
}

func oldMessages(records Records) []byte {
	out := []byte{} // nil would mean that no other report waits
	for len(records) > 0 {
		if db, key, counter, ok := records.Next(); ok && len(key) <= oldMaxKey {
			out = resp.AppendCommand(out, "REPLCONF", "READS", strconv.Itoa(db), strconv.Itoa(int(counter)), string(key))
		}
	}
	return out
}

// ReceiveOld takes the arguments of a replica's REPLCONF READS, and skips those that are invalid.
func (l *Log) ReceiveOld(words [][]byte) {
	var records Records
	for ; len(words) >= 3; words = words[3:] {
		db, badDB := strconv.ParseUint(string(words[0]), 10, 31)
		counter, badCounter := strconv.ParseUint(string(words[1]), 10, 8)
		if badDB == nil && badCounter == nil {
			records = records.add(int(db), words[2], uint8(counter))
		}
	}
	replica := &Peer{log: l}
	replica.publish(math.MaxInt64, records) // a store takes a time in the future for the present
}
