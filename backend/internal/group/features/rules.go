package features

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// AllowRules returns an error if ACL rules name a command that a member of the group may not know. An
// older node would ignore the whole change of that user, even a new password.
func (g *Gate) AllowRules(rules string) error {
	if err := g.AllowReleaseRules(rules); err != nil {
		return err
	}
	g.mu.Lock()
	why := g.obstacle()
	g.mu.Unlock()
	if why == "" || !g.leadsGroup() {
		return nil
	}
	return refuseNames(rules, namesNewerCommand, why)
}

// releaseNames are the names in ACL rules that a node of 0.2.0 refuses.
var releaseNames = []string{"@holdfast-proxy", "holdfast|tokens", "holdfast|config", "holdfast|enlist", "holdfast|gather", "holdfast|answer"}

// AllowReleaseRules is the part of AllowRules that concerns the names that are new in 0.3.0.
func (g *Gate) AllowReleaseRules(rules string) error {
	if level, _ := g.Levels(); level >= protocol.Release030Level || !g.leadsGroup() {
		return nil
	}
	return refuseNames(rules, func(name string) bool { return slices.Contains(releaseNames, name) },
		"it needs Holdfast 0.3.0 or later on every component; confirm that with SENTINEL SET <group> feature-level 2")
}

func refuseNames(rules string, isNewer func(name string) bool, why string) error {
	for rule := range strings.FieldsSeq(strings.ToLower(rules)) {
		rule = strings.Trim(rule, "()")
		name := strings.TrimLeft(rule, "+-")
		if name != rule && isNewer(name) {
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
