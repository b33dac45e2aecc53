package pair

import (
	"fmt"
	"time"

	"holdfast/backend"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/sim/deploy"
)

const watchEvery = 250 * time.Millisecond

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

// awaitUnreportedOutage returns only if neither site is the primary for a second, and status exits 0 at one of them.
func (p *Pair) awaitUnreportedOutage() error {
	a, b := p.primary, p.standby
	outage := func() (versions [2]uint64) {
		if a.state().State != protocol.SitePrimary && b.state().State != protocol.SitePrimary {
			versions = [2]uint64{a.state().Version, b.state().Version}
		}
		return versions
	}
	for {
		before := outage()
		time.Sleep(time.Second)
		for _, s := range []site{a, b} {
			if before == [2]uint64{} || outage() != before {
				break
			}
			if v, _ := s.Status(); v.Healthy && outage() == before {
				return fmt.Errorf("sites: neither %v nor %v takes writes, and status exits 0 at %v:\n%s", a, b, s, v.Text)
			}
		}
	}
}
