package features

import (
	"fmt"
	"strings"

	"holdfast/backend/command"
	"holdfast/conf"
)

// AllowRules returns an error if ACL rules name a command that a member of the group may not know. An
// older node would ignore the whole change of that user, even a new password.
func (g *Gate) AllowRules(rules string) error {
	g.mu.Lock()
	why := g.obstacle()
	g.mu.Unlock()
	if why == "" || !g.leadsGroup() {
		return nil
	}
	for rule := range strings.FieldsSeq(strings.ToLower(rules)) {
		rule = strings.Trim(rule, "()")
		name := strings.TrimLeft(rule, "+-")
		if name != rule && namesNewerCommand(name) {
			return fmt.Errorf("ACL rules cannot name '%s' yet: %s", name, why)
		}
	}
	return nil
}

// namesNewerCommand reports whether name is a command or a subcommand that earlier releases lack, or such
// a command with a first argument, as in "httl|key".
func namesNewerCommand(name string) bool {
	c := command.Named(name)
	if c == nil {
		name, _, _ = strings.Cut(name, "|")
		c = command.Named(name)
	}
	return c != nil && c.NewerThan(conf.RedisVersion)
}
