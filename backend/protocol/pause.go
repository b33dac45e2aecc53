package protocol

import (
	"strconv"

	"holdfast/backend/resp"
)

// Paused is the code with which a master that is being replaced refuses a request that CLIENT PAUSE has delayed.
const Paused = "PAUSED"

// Pause is the CLIENT PAUSE of a group, which its master reports together with the EndpointSettings. The zero value
// stands for none.
type Pause struct {
	LeftMS uint64 // the remaining time
	All    bool   // all requests are paused, not only writes
}

// The fields of a reply to SETTINGS that hold the remaining time. At most one is present.
const (
	pauseAllField   = "pause-all"
	pauseWriteField = "pause-write"
)

// AddTo adds the pause, if there is one, to a reply to SETTINGS. ParseEndpointSettings skips it.
func (p Pause) AddTo(report EndpointSettings) {
	switch left := strconv.FormatUint(p.LeftMS, 10); {
	case p.LeftMS == 0:
	case p.All:
		report[pauseAllField] = left
	default:
		report[pauseWriteField] = left
	}
}

// ParsePause returns the pause in a reply to SETTINGS.
func ParsePause(v resp.Value) Pause {
	fields := v.Pairs()
	all, _ := strconv.ParseUint(fields[pauseAllField].Text, 10, 63)
	writes, _ := strconv.ParseUint(fields[pauseWriteField].Text, 10, 63)
	return Pause{LeftMS: max(all, writes), All: all > 0}
}
