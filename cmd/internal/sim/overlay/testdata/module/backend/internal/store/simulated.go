package store

import (
	"crypto/sha1"
	"fmt"

	"holdfast/backend/internal/store/types"
)

// Describe returns a line for each key, and for what its digest leaves out. It expires and touches nothing.
func (s *Store) Describe() (lines []string) {
	d := digester{sha: sha1.New()}
	for _, db := range s.dbs {
		if db.Len() == 0 {
			continue
		}
		db.ks.dict.Each(func(e types.Ref) bool {
			key, v := fmt.Sprintf("db %d key %s ", db.index, db.ks.dict.Key(e)), db.ks.value(e)
			add := func(format string, args ...any) bool {
				lines = append(lines, key+fmt.Sprintf(format, args...))
				return true
			}
			switch v.Type {
			case Hash:
				h := v.Hash()
				h.EachWithExpiry(func(field, _ []byte, at int64) bool { return at == 0 || add("field %s expiry %d", field, at) })
			case Stream:
				describeGroups(v.Stream(), add)
			}
			return add("digest %x expiry %d", d.entry(nil, v, false), db.ks.expireOf(e))
		})
	}
	return lines
}

func describeGroups(s types.Stream, add func(string, ...any) bool) {
	s.EachGroup(func(g types.Group) bool {
		g.EachPending(types.StreamID{}, func(p types.Pending) bool {
			return add("group %s pending %v at %s, %d times", g.Name(), p.ID, p.Consumer.Name(), p.Count)
		})
		return add("group %s at %v with %d consumers", g.Name(), g.LastID(), g.Consumers())
	})
}
