package api

import (
	"strings"
	"testing"
)

// Every subcommand must be in the command table, or no ACL rule could allow it.
func TestSubcommandsAreInCommandTable(t *testing.T) {
	names := map[string]bool{}
	for _, c := range known() {
		names[c.Full] = true
	}
	for _, s := range subcommands {
		if !names["sentinel|"+strings.ToLower(s.name)] {
			t.Errorf("SENTINEL %s is not in the command table", s.name)
		}
	}
	for name := range clientSubcommands {
		if !names["client|"+strings.ToLower(name)] {
			t.Errorf("CLIENT %s is not in the command table", name)
		}
	}
	for name := range aclSubcommands {
		if !names["acl|"+name] {
			t.Errorf("ACL %s is not in the command table", name)
		}
	}
}
