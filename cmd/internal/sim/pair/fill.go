package pair

import (
	"context"
	"fmt"

	"holdfast/backend/client"
)

// FillCache writes small keys with a time to live to a whole primary, until they alone would exceed its maxmemory.
func (p *Pair) FillCache() error {
	const size = 4000
	const script = "redis.call('SETRANGE', KEYS[1], ARGV[1], 'x') redis.call('EXPIRE', KEYS[1], 3600)"
	g := p.Primary()
	m := g.Master()
	return g.Operate(Patience, func(ctx context.Context) error {
		conn, err := client.Dial(ctx, m.NodeAddr(), client.Options{Password: g.Spec.Password})
		if err != nil {
			return err
		}
		defer conn.Close()
		for i := range m.Backend().Config().MaxMemory / size {
			if _, err := conn.Do(ctx, "EVAL", script, "1", fmt.Sprint("pair:", g.Spec.Name, i), fmt.Sprint(size)); err != nil {
				return err
			}
		}
		return nil
	})
}
