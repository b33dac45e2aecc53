package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/resp"
)

func TestACommandOutdatesOnlyItsUsers(t *testing.T) {
	users := []string{"a", "b", "default"}
	for request, want := range map[string][]string{
		"ACL SETUSER a on b": {"a"},
		"acl deluser a b":    {"a", "b"},
		"ACL LOAD":           users,
	} {
		var changes userChanges
		changes.add(usersNamedBy(resp.AppendCommand(nil, strings.Fields(request)...)))
		got := slices.DeleteFunc(slices.Clone(users), func(name string) bool { return changes.of(slotOfUser(name)) == 0 })
		if !slices.Equal(got, want) || changes.Load() != 1 {
			t.Errorf("%s outdates %v, want %v", request, got, want)
		}
	}
}
