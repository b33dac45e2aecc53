package monitor

import (
	"context"
	"time"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/nodeconn"
)

// confirmRetry is the pause after a master has not confirmed its role.
const confirmRetry = 100 * time.Millisecond

// confirmMaster supplies the second proof of package contact while the first is overdue. It runs until ctx is done.
func (m *Monitor) confirmMaster(ctx context.Context) {
	proofs, as := m.source.Contact, m.nodes.Own
	for {
		t, changed := m.group.Next()
		if asked := time.Now(); proofs.UntilDue(t, asked) <= 0 && t.Serves() {
			err := m.askConfirmation(ctx, t.Master.Addr, as, changed)
			if isDenied(err) { // a proxy needs no login of its own
				as = m.loops.AnyLogin()
				err = m.askConfirmation(ctx, t.Master.Addr, as, changed)
			}
			if err == nil || nodeconn.HasCode(err, "ERR unknown") { // a master before 0.2.0 lacks the query, and is trusted
				proofs.NoteConfirmation(asked)
			} else {
				m.loops.CheckContact()
			}
		}
		select {
		case <-time.After(max(proofs.UntilDue(t, time.Now()), confirmRetry)):
		case <-changed:
		case <-proofs.Resumed():
		case <-ctx.Done():
			return
		}
	}
}

// Confirm returns nil if the master proves that it confirms writes. The proxy must have a topology.
func (m *Monitor) Confirm(ctx context.Context) error {
	t, changed := m.group.Next()
	err := m.askConfirmation(ctx, t.Master.Addr, m.nodes.Own, changed)
	if isDenied(err) && m.cfg.LoadBalanced != "no" { // its clients would be disconnected
		err = m.askConfirmation(ctx, t.Master.Addr, m.loops.AnyLogin(), changed)
	}
	return err
}

func isDenied(err error) bool { return nodeconn.HasCode(err, "NOAUTH", "WRONGPASS", "NOPERM") }

// askConfirmation sends HOLDFAST HEAD on a link for strong reads, where only a master that has not been replaced
// answers it. It gives up when the topology changes.
func (m *Monitor) askConfirmation(ctx context.Context, addr string, as nodeconn.Credentials, changed <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, contact.Limit)
	defer cancel()
	m.tasks.Go(func(context.Context) {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	})
	link := m.nodes.To(addr, as)
	defer link.Close()
	_, err := link.Do(ctx, protocol.HelloArgs(true, true)...)
	if err == nil {
		_, err = link.Do(ctx, protocol.HeadArgs()...)
	}
	return err
}
