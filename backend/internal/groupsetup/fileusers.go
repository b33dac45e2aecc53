package groupsetup

import (
	"slices"
	"strings"
	"sync/atomic"

	"holdfast/backend/acl"
	"holdfast/conf"
)

// fileUsers holds the users as the node's files defined them when it last read or wrote those.
type fileUsers struct {
	users    *acl.Users // derived from cfg and text
	cfg      *conf.NodeConfig
	text     string
	warnings atomic.Value // of []string
}

// CheckUsers looks for users of the node's files that the group overrides (rule 3), and logs a new finding.
func (g *Setup) CheckUsers() {
	f := &g.files
	if cfg, text := g.Config(), g.Users.FileText(); cfg != f.cfg || text != f.text {
		source := UsersIn(cfg)
		source.RequirePass = ""            // it is reported as a setting
		f.users, _ = source.AsLoaded(text) // the node has loaded the same text
		f.cfg, f.text = cfg, text
	}
	var names, warnings []string
	for _, u := range f.users.All() {
		v := g.values[Key{User, u.Name()}]
		if v != nil && v.text != u.Rules() && u.Line() != acl.NewUsers().Default().Line() {
			names = append(names, u.Name())
		}
	}
	if names != nil {
		warnings = []string{"user " + strings.Join(names[:min(10, len(names))], ", ") + " in the file is overridden by an ACL command or a master's reload: " +
			"correct the file, or run ACL SETUSER NAME reset RULES at the endpoint, or ACL LOAD with an aclfile"}
		if !slices.Equal(warnings, g.UserWarnings()) {
			g.Log.Warn(warnings[0])
		}
	}
	f.warnings.Store(warnings)
}

// UserWarnings returns what CheckUsers last found. It does not need the engine lock.
func (g *Setup) UserWarnings() []string {
	warnings, _ := g.files.warnings.Load().([]string)
	return warnings
}
