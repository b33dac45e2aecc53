package repl

import (
	"bytes"
	"strconv"
)

// A record is Holdfast metadata that travels in the replication stream as PING <payload>. Every Redis
// and Valkey ignores such a PING, in replication and in the AOF, so a chain of replicas can mix
// Holdfast and Redis and all see the same bytes. The records are:
//
//	PING hf:epoch:<epoch>:<run id>   an epoch begins here
//	PING hf:holders[:<N>:<member,…>]… from here on, N replicas of each list must acknowledge writes;
//	                                 a member is a replica's incarnation, or * for any replica
//	PING hf:confirmed:<offset>       enough replicas have acknowledged the stream up to offset
//	PING hf:acked:<offset>           all members of the group have the stream up to offset
//	PING hf:clock:<reading>          the master's time (package dataclock)
//	PING hf:backup:<time>:<offset>   the time of the writes that follow, and the offset from which the
//	                                 backup needs the stream (see Stamps)
//	PING hf:setup:<group>:<changes>  clients have changed scripts, users or settings (package groupsetup)
//	PING hf:compare:<order>          a step of a comparison of the nodes' data (package copies)
//	PING hf:mark:<…>                 ties the enclosing transaction, or else the next command or
//	                                 transaction, to a proxy's request; opaque to this package
//	PING hf:gap                      ends a filler, which replaces omitted messages (see filler.go)
//	PING hf:skipped                  a standby lacks messages of its source here
//	PING hf:replies:<…>              replies that the enclosing transaction overtakes; opaque too
//	PING hf:received:<receipts>      replies that no proxy will ask for (protocol.Receipt)
//	PING                             a keepalive, or acknowledged before a strongly consistent read
//
// An hf:holders record without any list means that writes need no acknowledgement.
const (
	epochPrefix     = "hf:epoch:"
	holdersPrefix   = "hf:holders"
	confirmedPrefix = "hf:confirmed:"
	ackedPrefix     = "hf:acked:"
	clockPrefix     = "hf:clock:"
	setupPrefix     = "hf:setup:"
	comparePrefix   = "hf:compare:"
	markPrefix      = "hf:mark:"
	skippedPayload  = "hf:skipped"
)

// AppendEpochPayload appends to b the payload of the record with which the master runID begins its epoch.
func AppendEpochPayload(b []byte, epoch uint64, runID string) []byte {
	b = append(b, epochPrefix...)
	b = strconv.AppendUint(b, epoch, 10)
	b = append(b, ':')
	return append(b, runID...)
}

// ParseEpochPayload reads the payload of an epoch record. ok is false for any other payload. runID
// aliases payload.
func ParseEpochPayload(payload []byte) (epoch uint64, runID []byte, ok bool) {
	rest, ok := bytes.CutPrefix(payload, []byte(epochPrefix))
	if !ok {
		return 0, nil, false
	}
	number, runID, ok := bytes.Cut(rest, []byte(":"))
	if !ok {
		return 0, nil, false
	}
	epoch, err := strconv.ParseUint(string(number), 10, 64)
	return epoch, runID, err == nil
}

// ParseCommitRecord parses the payload of an hf:epoch, hf:holders or hf:confirmed record. ok is false
// for any other payload. The caller fills in From and End.
func ParseCommitRecord(payload []byte) (s CommitRecord, ok bool) {
	if _, _, ok := ParseEpochPayload(payload); ok {
		return CommitRecord{Barrier: true}, true
	}
	if digits, ok := bytes.CutPrefix(payload, []byte(confirmedPrefix)); ok {
		s.Confirmed, ok = parseUint(digits)
		return s, ok
	}
	rest, ok := bytes.CutPrefix(payload, []byte(holdersPrefix))
	if !ok || len(rest) > 0 && rest[0] != ':' {
		return s, false
	}
	s.Pairs, ok = parsePairs(bytes.TrimPrefix(rest, []byte(":")))
	return s, ok
}

// parseAcked parses the payload of an hf:acked record, which holds the offset that all nodes of the
// group have acknowledged. ok is false for any other payload.
func parseAcked(payload []byte) (pos uint64, ok bool) {
	digits, ok := bytes.CutPrefix(payload, []byte(ackedPrefix))
	if !ok {
		return 0, false
	}
	return parseUint(digits)
}

// parseUint is strconv.ParseUint for bytes, without allocations.
func parseUint(digits []byte) (n uint64, ok bool) {
	for _, c := range digits {
		if c < '0' || c > '9' || n > (1<<63)/10 {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	return n, len(digits) > 0
}

// AppendSetupPayload appends the payload of a record that replicates changes to scripts, users or
// settings. content is the group's ID, a colon and the encoded changes.
func AppendSetupPayload(b []byte, content string) []byte {
	return append(append(b, setupPrefix...), content...)
}

// SetupContent returns the content of an hf:setup record, which replicates changes to scripts, users
// or settings. ok is false for any other payload.
func SetupContent(payload []byte) (content []byte, ok bool) {
	return bytes.CutPrefix(payload, []byte(setupPrefix))
}

// IsConfirmed reports whether payload begins like that of an hf:confirmed record.
func IsConfirmed(payload []byte) bool { return bytes.HasPrefix(payload, []byte(confirmedPrefix)) }

// IsMark reports whether payload is a mark: a record that ties a write to a proxy's request. A mark
// takes effect together with the MULTI…EXEC around it, or else with the next command or transaction.
func IsMark(payload []byte) bool { return bytes.HasPrefix(payload, []byte(markPrefix)) }

// AppendMarkPayload appends "hf:mark:" to b. This prefix begins the metadata in the replication stream
// that says which proxy request caused a write. The caller appends the rest.
func AppendMarkPayload(b []byte) []byte { return append(b, markPrefix...) }

// MarkContent returns what follows the "hf:mark:" prefix of payload, or nil if payload lacks that
// prefix.
func MarkContent(payload []byte) []byte {
	content, ok := bytes.CutPrefix(payload, []byte(markPrefix))
	if !ok {
		return nil
	}
	return content
}
