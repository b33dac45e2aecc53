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
	"holdfast/election/internal/probe"
)

// foundings returns Group.Founding for each monitored group. That random ID distinguishes this
// sentinel cluster from independently created ones. Raft snapshots of Holdfast's first release lack
// the field, so the group ID is used instead. Replaying that release's raft log gives the same value.
func (s *Sentinel) foundings() (ids []string) {
	for _, g := range s.machine.State().Groups {
		ids = append(ids, cmp.Or(g.Founding, g.ID))
	}
	return ids
}

// dialPeer connects to another sentinel's client port. It rejects a sentinel of a different raft cluster,
// which would apply reports and commands to its own group of the same name. Unless id is empty, it also rejects
// every sentinel but the one with that ID.
func (s *Sentinel) dialPeer(ctx context.Context, id, addr string, o client.Options) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, peerDial)
	defer cancel()
	conn, err := client.Dial(ctx, addr, o)
	if err != nil {
		return nil, err
	}
	v, err := conn.Do(ctx, protocol.DeclareArgs()...)
	if conn.Broken() != nil {
		return nil, err
	}
	if err := s.admitPeer(id, addr, v.Pairs()); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// admitPeer checks a sentinel's reply to HELLO.
func (s *Sentinel) admitPeer(id, addr string, hello map[string]resp.Value) error {
	var peer consensus.Identity
	if identity, told := hello["identity"]; told { // earlier releases send no identity
		if err := json.Unmarshal([]byte(identity.Text), &peer); err != nil {
			return err
		}
		if err := s.raft.Admit(addr, peer); err != nil {
			return err
		}
	}
	if err := s.raft.CheckPeer(addr, id, hello["id"].Text); err != nil {
		return err
	}
	s.raft.NoteLogin(peer)
	return nil
}

// settledID returns the group ID that the nodes of g must report. It returns "" until the sentinels
// begin to appoint the group's first master (epoch 0), because they are then still learning the ID
// from the nodes.
func settledID(g *group.Group) string {
	if g.Epoch == 0 {
		return ""
	}
	return g.ID
}

// noteStranger records whether err, the result of connecting to addr, shows that the node there
// belongs to a different group than m, or under another address of m.
func (l *loop) noteStranger(m *monitored, addr string, err error) {
	message := "Refused a node of another group: this sentinel will not use it. Check the node addresses configured for this group"
	if errors.Is(err, probe.ErrMisdirected) {
		message = "Refused a node that answers at the address of another"
	} else if !errors.As(err, new(*protocol.StrangerError)) {
		err = nil
	}
	if m.strangers.Note(addr, err, time.Now()) {
		l.log.Warn(message, "group", m.name, "error", err.Error())
	}
}

// ResetGroupID makes the stopped sentinel in dir forget the IDs of its groups, by removing its raft
// log. At its next start the sentinel learns the IDs from its peers or from the nodes. The result
// reports whether dir had a log. If dryRun is set, ResetGroupID only checks that the sentinel is
// stopped.
func ResetGroupID(dir string, dryRun bool) (found bool, err error) {
	return consensus.Erase(dir, dryRun)
}
