package repl

import (
	"bytes"
	"strconv"
)

const backupPrefix = "hf:backup:"

// BackupRecord is the content of the record hf:backup, which a master that backs up writes before the first
// write of each second.
type BackupRecord struct {
	Time     int64  // Unix time in seconds of the writes that follow
	Uploaded uint64 // the backup needs the stream from this offset on; 0 if it needs none
}

// AppendPayload appends the record's payload to b.
func (r BackupRecord) AppendPayload(b []byte) []byte {
	b = strconv.AppendInt(append(b, backupPrefix...), r.Time, 10)
	return strconv.AppendUint(append(b, ':'), r.Uploaded, 10)
}

// ParseBackupRecord parses the payload of an hf:backup record. ok is false for any other payload.
func ParseBackupRecord(payload []byte) (r BackupRecord, ok bool) {
	rest, ok := bytes.CutPrefix(payload, []byte(backupPrefix))
	if !ok {
		return r, false
	}
	second, offset, _ := bytes.Cut(rest, []byte(":"))
	unix, hasTime := parseUint(second)
	uploaded, hasOffset := parseUint(offset)
	return BackupRecord{int64(unix), uploaded}, hasTime && hasOffset
}
