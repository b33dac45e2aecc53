package usage

import (
	"maps"
	"strings"
	"sync"
)

const (
	maxUsers   = 100           // users with their own label in the metrics
	otherUsers = "other users" // the label of the rest; no user's name has a space
)

// Traffic counts requests, their bytes, and the bytes sent back. A reload passes it on as JSON.
type Traffic struct{ Commands, NetIn, NetOut uint64 }

// Users sums a proxy's traffic by user. It is safe for concurrent use.
type Users struct {
	mu   sync.Mutex
	sums map[string]Traffic
}

// Add counts traffic of a user.
func (u *Users) Add(name string, t Traffic) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.sums == nil {
		u.sums = map[string]Traffic{}
	}
	name = strings.ToValidUTF8(name, "\uFFFD") // Prometheus accepts no other label
	if _, known := u.sums[name]; !known && len(u.sums) >= maxUsers {
		name = otherUsers
	}
	old := u.sums[name]
	u.sums[name] = Traffic{Commands: old.Commands + t.Commands, NetIn: old.NetIn + t.NetIn, NetOut: old.NetOut + t.NetOut}
}

// Sums returns the traffic by label.
func (u *Users) Sums() map[string]Traffic {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.sums)
}
