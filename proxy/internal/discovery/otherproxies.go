package discovery

import (
	"maps"
	"slices"
	"sync"
)

// OtherProxies tracks whether any sentinel knows another proxy of the group. A sentinel's last report stands while the
// sentinel is unreachable, so a proxy that is cut off does not take itself for the only one.
type OtherProxies struct {
	// OnChange, if set before Source.Inherit and Source.Run, is told each new answer. The first answer is false.
	OnChange func(known bool)

	mu      sync.Mutex
	knownAt map[string]bool // the addresses of the sentinels that know one
}

func (o *OtherProxies) note(sentinel string, knows bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.knownAt == nil {
		o.knownAt = map[string]bool{}
	}
	before := len(o.knownAt) > 0
	if knows {
		o.knownAt[sentinel] = true
	} else {
		delete(o.knownAt, sentinel)
	}
	if known := len(o.knownAt) > 0; known != before && o.OnChange != nil {
		o.OnChange(known)
	}
}

func (o *OtherProxies) sentinels() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Sorted(maps.Keys(o.knownAt))
}
