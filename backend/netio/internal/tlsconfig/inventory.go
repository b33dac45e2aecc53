package tlsconfig

import (
	"context"
	"crypto/tls"
	"maps"
	"slices"
	"time"

	"holdfast/backend/groupca"
	"holdfast/conf"
)

// Inventory builds the TLS configurations of a component, and knows which certificates they have loaded. Those may
// differ from the files. After the last call of Server or Client it is safe for concurrent use.
type Inventory struct {
	Group *Group // nil without tls-group-ca

	ports, links []*reloader // for applications only, and for other components too
}

// Server returns the configuration for tls-port. With a Group and without tls-cert-file it presents the component's
// certificate, and trusts the group's CA besides tls-ca-cert-file. link says whether other components connect to it.
func (v *Inventory) Server(settings func() *conf.TLS, link bool) (*tls.Config, error) {
	g := v.Group
	r, err := newReloader(settings, func(t *conf.TLS) (*tls.Config, Certificates, error) {
		return buildServer(t, g != nil && t.CertFile == "")
	})
	if err != nil {
		return nil, err
	}
	if link {
		v.links = append(v.links, r)
	} else {
		v.ports = append(v.ports, r)
	}
	cfg := r.cfg.Load().Clone()
	cfg.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return g.complete(r.current()) }
	return cfg, nil
}

// Watch loads renewed files even while no connection asks for them, so that List is current. It returns when ctx
// ends, or at once if there is no TLS.
func (v *Inventory) Watch(ctx context.Context) {
	for v.Group != nil || len(v.links)+len(v.ports) > 0 {
		for _, r := range slices.Concat(v.links, v.ports) {
			r.current()
		}
		if v.Group != nil {
			v.Group.poll()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(CheckInterval):
		}
	}
}

// List returns the certificates in use, the first to expire first. It reads no file.
func (v *Inventory) List() (all Certificates) {
	now := time.Now()
	for i, r := range slices.Concat(v.links, v.ports) {
		for _, c := range r.loaded.Load().inUse(now) {
			c.link = i < len(v.links) && !c.spare
			all = all.with(c)
		}
	}
	if g := v.Group; g != nil {
		for i, c := range g.ca.Load().Trusted() {
			if file := g.settings().GroupCA; i == 0 {
				all = append(all, Certificate{Certificate: c, Use: useGroupCA, File: file, link: true}, Certificate{Certificate: g.leaf.Load(), Use: useIssued, File: file})
			} else if now.Before(c.NotAfter) {
				all = all.with(Certificate{Certificate: c, Use: usePreviousCA, File: file})
			}
		}
		all = append(all, g.nextApplication(now)...)
	}
	slices.SortStableFunc(all, byExpiry)
	return all
}

// noteApplication remembers a client's certificate from `holdfast ca issue`, which nothing renews. One with the same
// name that lasts longer is its successor.
func (g *Group) noteApplication(s tls.ConnectionState) error {
	const maxNames = 1000
	if err := refuseBearer(s); err != nil {
		return err
	}
	g.noting.Lock()
	defer g.noting.Unlock()
	for _, chain := range s.VerifiedChains {
		c, name := Certificate{Certificate: chain[0], Use: useApplication, File: g.settings().GroupCA}, chain[0].Subject.CommonName
		issued := !groupca.IsComponent(chain[0]) && slices.ContainsFunc(g.ca.Load().Trusted(), chain[len(chain)-1].Equal)
		if old, known := g.applications[name]; issued && (known && byExpiry(old, c) < 0 || !known && len(g.applications) < maxNames) {
			g.applications[name] = c
		}
	}
	return nil
}

// nextApplication returns the noted certificate that is the next to expire, if there is one.
func (g *Group) nextApplication(now time.Time) Certificates {
	g.noting.Lock()
	defer g.noting.Unlock()
	maps.DeleteFunc(g.applications, func(_ string, c Certificate) bool { return now.After(c.NotAfter) })
	return slices.SortedFunc(maps.Values(g.applications), byExpiry)[:min(1, len(g.applications))]
}
