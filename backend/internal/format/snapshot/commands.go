package snapshot

import (
	"strconv"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/resp"
)

// CommandWriter encodes a snapshot as the commands that recreate the data. This is the format of the
// AOF base file with aof-use-rdb-preamble no. The snapshot's replication position is written after the
// commands, because they are not part of the replication stream.
type CommandWriter struct {
	*aof.Writer
	timestamp bool
	place     aof.Place
	db        int // that the stream has selected at place
}

// NewCommandWriter returns a CommandWriter. If timestamp is true, the output begins with the current
// time (aof-timestamp-enabled).
func NewCommandWriter(timestamp bool) *CommandWriter {
	return &CommandWriter{Writer: aof.NewWriter(), timestamp: timestamp}
}

// Header writes the timestamp, if enabled, the function libraries, the replicated scripts, users and
// settings, the holders, and the state of the backup.
func (w *CommandWriter) Header(info rdb.Info) {
	w.place = aof.Place{ID: info.StreamID, Offset: info.StreamOffset, Epoch: info.DataEpoch}
	w.db = max(info.StreamDB, 0)
	var head []byte
	if w.timestamp {
		head = aof.AppendTime(head, time.Now().Unix())
	}
	if w.placed() {
		head = resp.AppendCommand(head, "PING", aof.BaseBegin)
	}
	for _, code := range info.Functions {
		head = resp.AppendCommand(head, "FUNCTION", "LOAD", code)
	}
	if info.Setup != "" {
		head = resp.AppendCommand(head, "PING", string(repl.AppendSetupPayload(nil, info.Setup)))
	}
	if info.CommitInfo != "" && info.CommitInfo != new(repl.CommitInfo).String() {
		head = resp.AppendCommand(head, "PING", repl.CommitInfoPrefix+info.CommitInfo)
	}
	if info.Backup != "" {
		head = resp.AppendCommand(head, "PING", repl.StampsPrefix+info.Backup)
	}
	w.Prepend(head)
}

// Take implements Encoder.
func (w *CommandWriter) Take(spare rdb.Piece) rdb.Piece {
	return rdb.Piece{Bytes: w.Writer.Take(spare.Bytes)}
}

// Seal returns the bytes to write for a chunk of the snapshot. After the last chunk it appends aof.BaseEnd and the
// snapshot's replication position, with its database: a crash or a rewind may take the header of the next file.
func (w *CommandWriter) Seal(piece rdb.Piece, last bool) []byte {
	if last && w.placed() {
		end := resp.AppendCommand(piece.Bytes, "PING", aof.BaseEnd)
		return aof.AppendPlace(resp.AppendCommand(end, "SELECT", strconv.Itoa(w.db)), w.place)
	}
	return piece.Bytes
}

func (w *CommandWriter) placed() bool { return len(w.place.ID) == repl.IDLen }
