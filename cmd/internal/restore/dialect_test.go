package restore

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"holdfast/backend/check"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/resp"
)

func nodeWithDisputedStream(t *testing.T) *target {
	node := startNode(t)
	node.do("CONFIG SET repl-diskless-sync-delay 0; XADD s 1-1 f " + strings.Repeat("v", 16378) + "; XADD s 2-1 f b")
	return node
}

func eachKeyOf(snapshot []byte, visit func(*check.Key) error) error {
	_, err := check.Keys(io.NewSectionReader(bytes.NewReader(snapshot), 0, int64(len(snapshot))), "", nil, visit)
	return err
}

func TestDisputedKeyFailsVerificationForUnknownServer(t *testing.T) {
	t.Parallel()
	c := contents{target: resp.Info{"valkey_version": "9.0.99"}}
	err := eachKeyOf(nodeWithDisputedStream(t).snapshot(), func(k *check.Key) error { _, err := c.noteValue(k); return err })
	wantText(t, fmt.Sprint(err), `key "s" in database 0`)
}

func TestDisputedKeyIsRestoredIntoNewerServers(t *testing.T) {
	t.Parallel()
	node, old := nodeWithDisputedStream(t), connect(t, redistest.Start(t).Addr)
	snapshot, entries := node.snapshot(), node.do("XRANGE s - +")
	servers := []*target{old, startNode(t)}
	for _, program := range redistest.Newer(t) {
		servers = append(servers, connect(t, redistest.StartProgram(t, program).Addr))
	}
	for _, s := range servers {
		s.restores(snapshot, Options{})
		s.want("XRANGE s - +", entries)
		succeed(t, eachKeyOf(snapshot, func(k *check.Key) error {
			payload, err := k.AppendDumpFor(nil, resp.ParseInfo(s.command("INFO", "server").Text))
			node.command("RESTORE", "s", "0", string(payload), "REPLACE")
			node.want("XRANGE s - +", entries)
			_, _ = old.conn.Do(t.Context(), "RESTORE", "s", "0", string(payload), "REPLACE") // it refuses what it cannot read
			old.want("XRANGE s - +", entries)
			return err
		}))
	}
}
