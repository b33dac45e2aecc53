package consensus

import "slices"

// terms are what one end of a raft connection offers to the other, and demands of it.
type terms struct {
	Passwords      // All and Required include what follows from Implied
	needsTLS  bool // because of TLS.Implied; TLS.secure and Node.connect enforce the explicit settings
}

// protection returns the implied protection that the configuration asks for at present.
func (c *Config) protection() protection {
	return protection{Key: c.passwords().impliedKey(), TLS: c.TLS != nil && c.TLS.Implied}
}

// terms returns the terms of a member that wants one protection, but is content with any of enough.
func (c *Config) terms(wanted protection, enough ...protection) terms {
	t := terms{Passwords: c.passwords(), needsTLS: wanted.TLS}
	keys, needsKey := []string{wanted.Key, t.Implied}, wanted.Key != ""
	for _, p := range enough {
		keys = append(keys, p.Key)
		needsKey = needsKey && p.Key != ""
		t.needsTLS = t.needsTLS && p.TLS
	}
	if t.Required {
		return t
	}
	t.All, t.Required = slices.Clone(t.All), needsKey
	for _, key := range keys {
		if key != "" && !slices.Contains(t.All, key) {
			t.All = append(t.All, key)
		}
	}
	return t
}

// termsFor returns the terms for the sentinel at a raft address.
func (n *Node) termsFor(addr string) terms {
	s := n.transition.current()
	return n.cfg.terms(s.Wanted, s.of(addr))
}

// termsForAny returns the terms for a caller that has not identified itself yet, and so may be any member.
func (n *Node) termsForAny() terms {
	s := n.transition.current()
	return n.cfg.terms(s.Wanted, s.all()...)
}

// ownTerms returns the terms without any exception for members.
func (n *Node) ownTerms() terms { return n.cfg.terms(n.transition.current().Wanted) }

// check returns an error unless the terms admit a connection. password is "" if there was no login.
func (t terms) check(password string, hasTLS bool) error {
	switch {
	case t.needsTLS && !hasTLS:
		return errNoTLS
	case !t.Required || slices.Contains(t.All, password):
		return nil
	case password == "":
		return errNoLogin
	}
	return errOtherPassword
}

// isOwn reports whether the terms ask for the login that a connection had.
func (t terms) isOwn(password string) bool {
	return slices.Contains(t.All, password) || password == "" && !t.Required
}
