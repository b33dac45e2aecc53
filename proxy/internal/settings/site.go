package settings

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"holdfast/backend/protocol"
)

// siteValidFor is how long a group remains the primary for a proxy that has lost its master. A failover takes less,
// so balancers keep the proxies that hold their clients' requests.
const siteValidFor = 10 * time.Second

// ErrSiteUnknown means that no master reports the group's state to this proxy.
var ErrSiteUnknown = errors.New("no Holdfast master tells this proxy whether its group is the primary: see holdfast status, and check the proxy's own password")

// Site knows from the master's reports whether the group is the primary. It is safe for concurrent use.
type Site struct {
	mu         sync.Mutex
	state      protocol.SiteState
	subscribed bool
	knownAt    time.Time // when state was last seen to be current
}

func (s *Site) report(state protocol.SiteState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state, s.subscribed, s.knownAt = state, true, time.Now()
}

func (s *Site) loseReports() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscribed = false
}

// CheckPrimary returns nil if the group is known to be the primary. trouble is why the proxy cannot use its master,
// or nil: a subscription does not notice a master that has become silent.
func (s *Site) CheckPrimary(trouble error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.state != protocol.SitePrimary:
		return fmt.Errorf("this group is %s, and takes no writes", s.state)
	case s.subscribed && trouble == nil:
		s.knownAt = time.Now()
	case time.Since(s.knownAt) > siteValidFor:
		return cmp.Or(trouble, ErrSiteUnknown)
	}
	return nil
}
