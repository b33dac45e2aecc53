package pair

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sites"
)

// Mark gives a new key to both sites of a whole pair. Only loser, which may be nil, and a site whose copy the operator
// replaces may lose it.
func (p *Pair) Mark(loser *deploy.Group) error {
	primary, standby := p.roles()
	p.mark = fmt.Sprint("pair:mark:", time.Now().UnixMilli())
	p.forgetful = nil
	p.keepers = slices.DeleteFunc([]site{primary, standby}, func(s site) bool { return s.Group == loser })
	return cmp.Or(primary.expectOne("INCR", p.mark), p.Check())
}

// MayForget allows a site to forget a promotion that none of its nodes has stored, until the next Mark. It has lost its
// log, its data, and the files of a node, which may have been the only one that knew.
func (p *Pair) MayForget(g *deploy.Group) { p.forgetful, p.storedTurn = g, g.StoredTurn() }

func (p *Pair) checkMark() error {
	for _, s := range p.keepers {
		if err := s.expectOne("EXISTS", p.mark); err != nil {
			return err
		}
	}
	return nil
}

// expectOne sends a request to the site's master.
func (s site) expectOne(request ...string) error {
	return s.run(Patience, func(ctx context.Context, p *sites.Pair) error {
		if v, err := p.Own.Do(ctx, request...); v.Int != 1 {
			return fmt.Errorf("sites: %v answers %v with %d (error: %v)", s, request, v.Int, err)
		}
		return nil
	})
}
