package acl

import (
	"strings"
	"testing"

	"holdfast/backend/command"
)

func TestProxyRuleLimitsNoOtherRule(t *testing.T) {
	link := command.Named("holdfast|link")
	for rules, want := range map[string]string{
		"+@holdfast-proxy": "limited", "(+@HOLDFAST-PROXY)": "limited", "+@all -@holdfast +@holdfast-proxy": "limited",
		"+@holdfast -@holdfast-proxy +@holdfast-proxy": "limited",

		"+@all": "full", "+@holdfast": "full", "+@admin": "full", "+@all +@holdfast-proxy": "full",
		"+@holdfast-proxy +holdfast|link": "full", "+@holdfast-proxy (+@holdfast)": "full",

		"+@all -@holdfast": "none", "+@all -@holdfast-proxy": "none", "+@holdfast-proxy -@holdfast": "none",
		"+@holdfast-proxy -holdfast": "none", "+@holdfast-proxy -@all": "none",
	} {
		for range 2 { // as typed, and as saved
			u, err := NewUsers().Set("u", strings.Fields(rules))
			if err != nil {
				t.Fatal(err)
			}
			if runs, limited := u.Check(link, nil).OK(), u.OnlyProxy(link); runs != (want != "none") || limited != (want == "limited") {
				t.Errorf("%s: allowed %v, limited %v; want %s", rules, runs, limited, want)
			}
			rules = u.Rules()
		}
	}
}
