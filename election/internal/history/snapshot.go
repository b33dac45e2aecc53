package history

import (
	"encoding/json"
	"slices"
)

// Export returns the failovers and events for a raft snapshot, whose receiver never sees the entries that caused them.
// It returns nil if they cannot be encoded, because the snapshot matters more.
func (l *Log) Export() json.RawMessage {
	l.mu.Lock()
	defer l.mu.Unlock()
	raw, _ := json.Marshal(content{Version: version, Groups: l.content.Groups, Failovers: l.content.Failovers, Events: l.content.Events})
	return raw
}

// Import adds what this history lacks of an exported one. Like Open, it ignores what it cannot read.
//
// It leaves out what a sentinel has observed, which this one must not claim to have seen, and lasting events, which may
// have gone on since. No raft entry causes either.
func (l *Log) Import(raw json.RawMessage) {
	var other content
	if json.Unmarshal(raw, &other) != nil || other.Version != version {
		return
	}
	for name, events := range other.Events {
		for _, e := range events {
			if !e.Seen && e.Until.IsZero() {
				l.Add(name, e)
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range other.Failovers {
		same := func(own Failover) bool {
			return own.Group == f.Group && own.Epoch == f.Epoch && own.Ended.Equal(f.Ended)
		}
		if s := other.Groups[f.Group]; f.Epoch <= s.Epoch && !slices.ContainsFunc(l.content.Failovers, same) {
			l.add(s.ID, &f)
		}
	}
	clear(l.underWay) // they may have ended since
}
