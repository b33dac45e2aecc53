package main

import (
	"bytes"
	"regexp"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// A small filling of both servers: every kind has its line and its ratio.
func TestMemoryOfBothServers(t *testing.T) {
	testkit.Long(t)
	redistest.Path(t)
	var out bytes.Buffer
	o := &memoryOptions{options: options{keys: 2000, size: 16, holdfast: holdfastProgram(t)}, collections: 50, elements: 10}
	if err := o.run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"string of 16 bytes", "hash of 10", "list of 10", "set of 10", "set of 10 integers", "sorted set of 10", "stream of 10"} {
		if !regexp.MustCompile(`\d+ +` + kind + ` +[\d.]+ +[\d.]+ +[\d.]+`).MatchString(out.String()) {
			t.Errorf("no line of %s in\n%s", kind, &out)
		}
	}
}
