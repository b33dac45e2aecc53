package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"holdfast/backend/groupca"
)

// maxApplications bounds the names in Group.applications.
const maxApplications = 1000

// noteApplication remembers a certificate from `holdfast ca issue`, which nothing renews. One with the same name
// that lasts longer is its successor.
func (g *Group) noteApplication(s tls.ConnectionState) error {
	for _, chain := range s.VerifiedChains {
		if c := chain[0]; !groupca.IsComponent(c) && slices.ContainsFunc(g.ca.Load().Trusted(), chain[len(chain)-1].Equal) {
			g.noting.Lock()
			if old := g.applications[c.Subject.CommonName]; old == nil && len(g.applications) < maxApplications || old != nil && c.NotAfter.After(old.NotAfter) {
				g.applications[c.Subject.CommonName] = c
			}
			g.noting.Unlock()
		}
	}
	return nil
}

// nextApplication returns the noted certificate that is the next to expire, or nil.
func (g *Group) nextApplication(now time.Time) (next *x509.Certificate) {
	g.noting.Lock()
	defer g.noting.Unlock()
	for name, c := range g.applications {
		if now.After(c.NotAfter) {
			delete(g.applications, name)
		} else if next == nil || c.NotAfter.Before(next.NotAfter) {
			next = c
		}
	}
	return next
}
