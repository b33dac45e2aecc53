package protocol

import (
	"strconv"

	"holdfast/backend/resp"
)

// WatchMark is a place in a group's history at which a link's watched keys were as WATCH had found them. It is zero if
// one of them has changed.
type WatchMark struct {
	Position
	StreamID string // the replication ID, because another history may have the same positions
}

// watchTag stands in place of a replica's run ID, so that proxies up to 0.3.0 ignore the frame.
const watchTag = "watch"

// AppendTo appends the frame that reports the mark to a proxy.
func (m WatchMark) AppendTo(b []byte) []byte {
	return resp.AppendSimple(appendPosition(append(b, ">5\r\n+hfa\r\n+"+watchTag+"\r\n"...), m.Position), m.StreamID)
}

// RewatchArgs returns HOLDFAST REWATCH (CapRelease040). The caller appends a database and a name for each key.
func (m WatchMark) RewatchArgs() []string {
	return []string{"HOLDFAST", "REWATCH", m.StreamID, strconv.FormatUint(m.Epoch, 10), strconv.FormatUint(m.Offset, 10)}
}
