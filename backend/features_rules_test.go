package backend

import (
	"strings"
	"testing"

	"holdfast/backend/acl"
)

func TestRulesAfterIncludeExistingRules(t *testing.T) {
	users := acl.NewUsers()
	if _, err := users.Set("app", []string{"+hexpire"}); err != nil {
		t.Fatal(err)
	}
	for change, want := range map[string]bool{">secret": true, "off": true, "-@all +get": false, "reset": false} {
		if got := rulesAfter(users, "app", strings.Fields(change)); strings.Contains(got, "+hexpire") != want {
			t.Errorf("%s: %s", change, got)
		}
	}
}
