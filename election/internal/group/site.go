package group

import "holdfast/backend/protocol"

// Site records the group's role in a pair of sites, as its master has decided it. The record cannot change from the
// seal until the next master serves, so that master learns all that its predecessor may have told the other site.
type Site struct {
	Epoch uint64 `json:"epoch"`
	protocol.SiteRecord
}

// Needs returns the feature level of this entry.
func (*Site) Needs() protocol.FeatureLevel { return protocol.Release040Level }

func (c *Site) apply(t *turn) error {
	if err := t.in("site", c.Epoch, Stable); err != nil {
		return err
	}
	if c.Version <= t.g.Site.Version {
		return stale("site", "a version below", c.Version, t.g.Site.Version)
	}
	t.g.Site = c.SiteRecord
	return nil
}
