package election

import (
	"testing"

	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/localconf"
)

func TestNodeLogins(t *testing.T) {
	cfg := new(conf.SentinelConfig)
	cfg.Passwords = []string{"own", "previous"}
	nodes := map[string]group.Node{"known:1": {Native: true}, "listed:1": {}}
	for _, x := range []struct {
		askedAt, master, inFile string
		set                     *string
		first, fallback         string
		replaced                bool // the table in the file
	}{
		{master: "old:1", first: "own"},
		{master: "old:1", inFile: "file", first: "file"},
		{master: "old:1", inFile: "file", set: new("set"), first: "set", fallback: "file"},
		{master: "old:1", set: new("set"), first: "set", fallback: "own"},
		{askedAt: "new:1", master: "new:1"},
		{askedAt: "new:1", master: "new:1", inFile: "file", first: "file"},
		{askedAt: "new:1", master: "known:1", inFile: "file", first: "file"},
		{askedAt: "new:1", master: "listed:1", inFile: "file", replaced: true},
		{askedAt: "new:1", master: "old:1", inFile: "file", replaced: true},
		{askedAt: "new:1", master: "old:1", inFile: "file", set: new("set"), first: "set", replaced: true},
	} {
		g := &group.Group{AskedAt: x.askedAt, Nodes: nodes, Settings: group.Settings{AuthPass: x.set}}
		table := conf.Monitor{Master: x.master, AuthPass: x.inFile}
		if first, fallback := nodeLogins(g, table, cfg); first.Password != x.first || fallback.Password != x.fallback {
			t.Errorf("%+v: logs in with %v, then %v", x, first, fallback)
		}
		if localconf.Describes(table, g) == x.replaced {
			t.Errorf("%+v: Describes = %v", x, x.replaced)
		}
	}
}
