package backend

import (
	"holdfast/backend/acl"
	"holdfast/backend/internal/group/groupsetup"
)

// allowFieldExpiry implements commands.Options.FieldExpiry.
func (n *Node) allowFieldExpiry(replaying bool) error {
	if replaying {
		n.features.NoteUse()
		return nil
	}
	return n.features.Allow()
}

// AllowNewerLibrary implements script.LibraryGate. A library from the master or a file is never refused.
func (h *scriptHost) AllowNewerLibrary() error {
	n := h.s.node
	if h.s == &n.origin {
		n.features.NoteUse()
		return nil
	}
	return n.features.AllowLibrary()
}

// allowACLFile returns an error if the ACL file has rules that an older node of the group could not
// apply. ACL LOAD reports a file that is not valid itself.
func (n *Node) allowACLFile() error {
	next := n.users.Blank()
	_, _ = groupsetup.UsersIn(n.Config()).Load(next)
	return n.features.AllowRules(next.File())
}

// rulesAfter returns all rules that a user would have after ACL SETUSER, or "" if the change is invalid.
// Replicas get all of them, including those that came from this node's own files.
func rulesAfter(users *acl.Users, name string, change []string) string {
	if user := users.Find(name); user != nil {
		change = append(groupsetup.RuleWords(user.Rules()), change...)
	}
	next, err := users.Blank().Set(name, change)
	if err != nil {
		return ""
	}
	return next.Rules()
}

// refreshFeatures tells the feature gate what the data needs, and scripts which version to report. The
// engine lock is held.
func (n *Node) refreshFeatures() {
	n.features.Observe(n.Store.ExpiringHashes() > 0 || n.scripts.HasNewerLibrary())
	n.scripts.SetVersion(n.features.RedisVersion())
}
