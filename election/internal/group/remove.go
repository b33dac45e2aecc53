package group

// Free is the command that makes the master's lease unlimited. It is committed before a group is removed, because no
// sentinel would renew the lease afterwards.
type Free struct{}

func (c *Free) apply(t *turn) error {
	t.g.Settings.Lease = 0
	return nil
}

// Remove stops monitoring a group. The name is remembered, so that outdated configuration files do not
// recreate the group.
type Remove struct{}

func (c *Remove) apply(t *turn) error {
	t.say(t.g, "-monitor", t.g.master())
	delete(t.state.Groups, t.g.Name)
	if t.state.Removed == nil {
		t.state.Removed = map[string]bool{}
	}
	t.state.Removed[t.g.Name] = true
	t.g = nil
	return nil
}
