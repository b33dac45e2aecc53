package rdb

import (
	"bytes"

	"holdfast/backend/internal/store"
)

// Portable returns the payload to send to replicas and the append-only file for value v, which was
// restored from the given payload. A payload in a format that Redis and Valkey do not share is changed
// to the format of AppendDump, because an older replica could not read it.
func Portable(payload []byte, v store.Value) (out []byte, changed bool) {
	version := payloadVersion(payload)
	kind, err := kindOf(&v)
	switch {
	case err != nil, version <= sharedVersion && payload[0] <= typeStream3:
		return payload, false
	case kind != payload[0]:
		out, _ = AppendDump(nil, v) // it fails only if kindOf does
		return out, true
	case version != int(dumpVersion(kind)):
		return reseal(payload, dumpVersion(kind)), true
	}
	return payload, false
}

// PortableFunctions is like Portable for a valid payload of FUNCTION DUMP. Functions have the same
// encoding in all versions.
func PortableFunctions(payload []byte) (out []byte, changed bool) {
	if payloadVersion(payload) <= sharedVersion {
		return payload, false
	}
	return reseal(payload, writeVersion), true
}

// IsNewerPayload reports whether a DUMP or FUNCTION DUMP payload has a version that Redis 7.2 and earlier
// releases of Holdfast refuse.
func IsNewerPayload(payload []byte) bool {
	return len(payload) >= dumpFoot && payloadVersion(payload) > sharedVersion
}

// reseal returns a copy of payload with another version in its footer.
func reseal(payload []byte, version uint16) []byte {
	return seal(bytes.Clone(payload)[:len(payload)-dumpFoot], 0, version)
}
