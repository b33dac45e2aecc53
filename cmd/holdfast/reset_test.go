package main_test

import (
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

func (c *cluster) groupID() string {
	c.t.Helper()
	t, err := view.AskTopology(c.t.Context(), addressesOf(c.state().Sentinels), up.Group)
	if err != nil || t.GroupID == "" {
		c.t.Fatalf("no id in %+v: %v", t, err)
	}
	return t.GroupID
}

// One command gives a stopped group a new id. Its data and its users stay.
func TestResetGroupID(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startClusterIn(t, dir, clusterPorts(t), fast)
	c.awaitWhole()
	before := c.groupID()
	mustDo(t, c.proxy(), "ACL", "SETUSER", "app", "on", ">secret", "+@all")
	mustDo(t, c.proxy(), "SET", "k", "v")
	for path, want := range map[string]string{dir: "a node is running", c.state().Sentinels[0].Dir: "a sentinel is running", t.TempDir(): "no group id"} {
		if _, said, status := execute(t, time.Minute, "reset-group-id", path); status != 1 || !strings.Contains(said, want) {
			t.Errorf("%s: status %d, %q; want %q", path, status, said, want)
		}
	}
	c.stop()
	if out, said, status := execute(t, time.Minute, "reset-group-id", dir); status != 0 || strings.Count(out, "Reset the ") != 6 {
		t.Fatalf("status %d: %s%s", status, out, said)
	}
	c = startClusterIn(t, dir, c.ports(), fast)
	c.awaitWhole()
	if c.groupID() == before {
		t.Error("the id has not changed")
	}
	for _, n := range c.state().Nodes {
		awaitValue(t, n.Addr, "k", "v")
		mustDo(t, n.Addr, "AUTH", "app", "secret")
	}
}
