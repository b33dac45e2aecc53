package election

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
)

// foundings returns the founding of each group, by which raft tells this log from others. A snapshot
// of the first release has none: the id is what replaying its entries would have given.
func (s *Sentinel) foundings() (ids []string) {
	for _, g := range s.machine.state.Load().Groups {
		ids = append(ids, cmp.Or(g.Founding, g.ID))
	}
	return ids
}

// dialPeer connects to the client port of another sentinel, unless that one has another log. It
// would take reports and commands for a group of the same name.
func (s *Sentinel) dialPeer(ctx context.Context, addr string, o client.Options) (*client.Conn, error) {
	conn, err := client.Dial(ctx, addr, o)
	if err != nil {
		return nil, err
	}
	v, err := conn.Do(ctx, protocol.DeclareArgs()...)
	if conn.Broken() != nil {
		return nil, err
	}
	identity, told := v.Pairs()["identity"]
	if !told { // an earlier release
		return conn, nil
	}
	var peer consensus.Identity
	if err = json.Unmarshal([]byte(identity.Text), &peer); err == nil {
		err = s.raft.Admit(addr, peer)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// nativeHello is HOLDFAST HELLO 1 [CAPA word …].
func (c *conn) nativeHello(args []string) {
	if args[0] != "1" {
		c.fail("ERR this sentinel speaks version 1 of the native protocol, not '" + args[0] + "'")
		return
	}
	fields := []string{"part", "sentinel", "id", c.server.s.id}
	c.knowsProgress = protocol.Declares(args, protocol.CapProgress)
	if c.knowsProgress {
		identity, _ := json.Marshal(c.server.s.raft.Identity()) // no field can fail to marshal
		fields = append(fields, "identity", string(identity))
	}
	c.out = resp.AppendArray(c.out, 2+len(fields))
	c.out = resp.AppendInt(resp.AppendBulkString(c.out, "version"), protocol.Version)
	for _, f := range fields {
		c.out = resp.AppendBulkString(c.out, f)
	}
}

// settledID returns the id that the group's nodes must have. Before the first epoch it is empty: the
// sentinels are still learning it from the nodes.
func settledID(g *group.Group) string {
	if g.Epoch == 0 {
		return ""
	}
	return g.ID
}

// noteStranger records whether an attempt to connect to a node has led to another group.
func (l *loop) noteStranger(m *monitored, addr string, err error) {
	if !errors.As(err, new(*protocol.StrangerError)) {
		err = nil
	}
	if m.strangers.Note(addr, err, time.Now()) {
		l.log.Warn("Refused a node", "group", m.name, "error", err.Error())
	}
}

// ResetGroupID makes the stopped sentinel in dir forget the ids of its groups, by removing its raft
// log. At its next start it learns them from its peers or from the nodes. found is false if dir has
// no log. With dryRun it only checks that the sentinel is stopped.
func ResetGroupID(dir string, dryRun bool) (found bool, err error) {
	return consensus.Erase(dir, dryRun)
}
