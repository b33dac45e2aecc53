package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestFailoverCountsLostWrites(t *testing.T) {
	testkit.Long(t)
	server := redistest.Path(t)

	t.Run("exactly those that are removed", func(t *testing.T) {
		d, err := deploy(t.Context(), contender{"server", server, "no", (*deployment).serverAlone})
		if err != nil {
			t.Fatal(err)
		}
		defer d.close()
		d.endpoints = []string{d.addr()}
		clients, err := d.startWriters(t.Context())
		if err == nil {
			err = await(t.Context(), allWrite(clients))
		}
		if err == nil {
			_, err = do(d.nodes[0], "LPOP", "writer-3:0:list", "7")
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := d.assess(t.Context(), clients); err != nil || got.lost != 7 || got.twice+got.unknown != 0 {
			t.Errorf("%+v, error %v; want 7 lost writes and no other damage", got, err)
		}
	})

	t.Run("those of a master that is cut off", func(t *testing.T) {
		testkit.RequireProgram(t, "nsenter")
		try := exec.Command("ip", "link", "add", "type", "veth")
		try.SysProcAttr = newNamespaces()
		testkit.Require(t, "netns", try.Run())
		// The run leaves Holdfast out, so any program will do, and none is built.
		out, err := peerbench(t, "failover", "--holdfast", server, "--server", server, "--systems", "redis", "--faults", "cut", "--rounds", "1")
		header, rows := findTable(out, "acknowledged and lost")
		if err != nil || len(rows) != 1 {
			t.Fatalf("%v\n%s", err, out)
		}
		got := map[string]int{}
		for i, cell := range rows[0] {
			var n int
			fmt.Sscan(strings.ReplaceAll(cell, ",", ""), &n)
			got[header[i]] = n
		}
		if lost := got["acknowledged and lost"]; lost == 0 || lost >= got["acknowledged"] || got["duplicated"] != 0 {
			t.Errorf("want some of the acknowledged writes lost, and none duplicated:\n%s", out)
		}
	})
}
