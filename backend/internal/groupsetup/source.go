package groupsetup

import "holdfast/backend/acl"

// Import makes the scripts and users among the changes of a standby's source this group's own, so that clients can
// continue here after a promotion. It leaves out a change of a user for which locksOut returns an error. The node
// must be the group's master.
func (g *Setup) Import(changes []Change, locksOut func(change func(*acl.Users) error) error) {
	users := make(map[string]string)
	for _, c := range changes {
		switch d, deleted := deletionIn(c); {
		case c.Kind == User:
			users[c.Name] = c.Text
		case deleted: // in a snapshot, this is the only trace of a deleted user
			if _, named := users[d.user]; !named {
				users[d.user] = ""
			}
		case c.Kind == Loaded, c.Kind == Evaluated, c.Kind == Flush:
			g.applyChange(c)
			g.Announce(c)
		}
	}
	for name, rules := range users {
		err := locksOut(func(next *acl.Users) (err error) {
			if rules == "" {
				next.Delete(name)
			} else {
				_, err = next.Set(name, RuleWords(rules))
			}
			return err
		})
		if err != nil {
			g.Log.Warn("Not applying the source's change of a user", "user", name, "error", err)
			continue
		}
		before := g.BeforeUsers(name)
		g.put(Change{Key{User, name}, rules})
		g.ShareChanges(before)
	}
}
