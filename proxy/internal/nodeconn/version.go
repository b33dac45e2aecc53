package nodeconn

import (
	"strings"
	"sync/atomic"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

// GroupVersion tracks which Redis version clients can use with a group of Holdfast nodes, as the master
// last reported it. It is safe for concurrent use.
type GroupVersion struct {
	limited atomic.Bool // a node or sentinel runs an earlier release
}

// NoteHello records a node's reply to HOLDFAST HELLO.
func (v *GroupVersion) NoteHello(h protocol.HelloReply) {
	if h.Role == protocol.RoleMaster {
		v.limited.Store(h.UsableLevel == protocol.BaseLevel)
	}
}

// NotePoll records a node's reply to INFO replication.
func (v *GroupVersion) NotePoll(info string) {
	if _, level, found := strings.Cut(info, "holdfast_feature_level_usable:"); found && strings.Contains(info, "\nrole:master") {
		v.limited.Store(strings.HasPrefix(level, "0"))
	}
}

// Redis returns the version.
func (v *GroupVersion) Redis() string {
	if v.limited.Load() {
		return conf.RedisVersion
	}
	return conf.NewestRedisVersion
}
