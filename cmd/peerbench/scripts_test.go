package main

import (
	"bytes"
	"regexp"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// Few requests to both servers: every script has its line and its ratios.
func TestScriptsOfBothServers(t *testing.T) {
	testkit.Long(t)
	redistest.Path(t)
	var out bytes.Buffer
	o := &scriptsOptions{options: options{rounds: 1, requests: 2000, conns: 2, holdfast: holdfastProgram(t)}, depth: 16}
	if err := o.run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	for _, s := range scriptTests {
		if !regexp.MustCompile(s.name + `( +[\d.]+){6}`).MatchString(out.String()) {
			t.Errorf("no line of %s in\n%s", s.name, &out)
		}
	}
}
