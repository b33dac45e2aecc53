package pair

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/sim/deploy"
)

const (
	watchEvery  = 250 * time.Millisecond
	glanceEvery = 20 * time.Millisecond
)

// stance is a master's view of its site's role.
type stance struct {
	node  *backend.Node
	state protocol.SiteState
	turn  uint64
}

func stanceOf(m *deploy.Machine) stance {
	if !serves(m) {
		return stance{}
	}
	n := m.Backend()
	return stance{n, n.Site.State, n.Site.Turn}
}

// awaitTwoWriters returns only if both sites take writes. It offers a write to each master of the standby, until that
// has refused one in its current stance. The primary gets none while they refuse, so it can be idle.
func (p *Pair) awaitTwoWriters() error {
	refuses := map[stance]bool{{}: true}
	for {
		time.Sleep(watchEvery)
		primary, standby := p.roles()
		p.noteStuck()
		for _, m := range standby.Machines() {
			before := stanceOf(m)
			if refuses[before] {
				continue
			}
			err := standby.write(m.NodeAddr())
			refuses[before] = isReadOnly(err) && before.state != protocol.SitePrimary
			// Only two switches could explain these three writes, and they would change the turn.
			if err == nil && primary.takesWrite() && standby.write(m.NodeAddr()) == nil && stanceOf(m) == before {
				return fmt.Errorf("sites: both take writes: %s of %v has acknowledged one before and after %v did", m.Name, standby, primary)
			}
		}
	}
}

func (s site) takesWrite() bool {
	m := s.Master()
	return m != nil && s.write(m.NodeAddr()) == nil
}

// silenceNoticed is how long a standby may take to notice that its source no longer answers.
const silenceNoticed = 12 * time.Second

// awaitUnreportedOutage returns only if neither site has been the primary for a second, and status exits 0 at one.
func (p *Pair) awaitUnreportedOutage() error {
	a, b := p.primary, p.standby
	var served, silent time.Time // when there last was a primary, and a site without a master
	glance := func() {
		if a.isPrimary() || b.isPrimary() {
			served = time.Now()
		}
		if a.master() == nil || b.master() == nil {
			silent = time.Now()
		}
	}
	glance()
	go func() {
		for range time.Tick(glanceEvery) {
			p.noteCopying(glanceEvery)
			glance()
		}
	}()
	for {
		time.Sleep(time.Second)
		for _, s := range []site{a, b} {
			since := served
			if age := time.Since(since); age < time.Second || age < silenceNoticed && !silent.Before(since) {
				break
			}
			v, _ := s.Status()
			if glance(); v.Healthy && served.Equal(since) {
				return fmt.Errorf("sites: neither %v nor %v takes writes, and status exits 0 at %v:\n%s", a, b, s, v.Text)
			}
		}
	}
}

func (s site) isPrimary() bool {
	return slices.ContainsFunc(s.Machines(), func(m *deploy.Machine) bool { return serves(m) && m.Backend().IsPrimary() })
}
