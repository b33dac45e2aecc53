package proxysession

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
)

const (
	retryDenied = 10 * time.Second
	maxPatience = 10 * time.Second
)

var errOlderMaster = errors.New("the master is not a Holdfast node of 0.5.0 or later")

// sendHeartbeats sends the heartbeats that are due to the current master, until ctx is done.
func (k *keeper) sendHeartbeats(ctx context.Context) {
	for await(ctx, k.beatDue) {
		if t := k.Group.Current(); namesMaster(t) {
			whileMaster(ctx, k.Group, t.Master, func(ctx context.Context) { k.follow(ctx, t.Master.Addr) })
		}
		k.denied.Store(false)
	}
}

// whileMaster calls f with a context that ends when the group has another master.
func whileMaster(ctx context.Context, group *topology.Watch, master topology.Node, f func(context.Context)) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() {
		defer cancel()
		for t, changed := group.Next(); t.Master.Addr == master.Addr && t.Master.RunID == master.RunID && await(ctx, changed); {
			t, changed = group.Next()
		}
	})
	f(ctx)
}

// follow connects to one master again and again. The first attempts are short, so that the proxy is back soon after an
// outage. Later ones are long enough for a master with slow commands.
func (k *keeper) follow(ctx context.Context, addr string) {
	patience := protocol.SessionLimit
	for due := true; due; due = await(ctx, k.beatDue) {
		if k.current().dormant {
			continue
		}
		login := k.Nodes.Own
		answered, err := k.beat(ctx, k.Nodes.To(addr, login), patience)
		if isDenied(err) { // a proxy needs no login of its own
			login = k.Loops.AnyLogin()
			answered, err = k.beat(ctx, k.Nodes.To(addr, login), patience)
		}
		if patience = min(2*patience, maxPatience); answered || isUnreachable(err) {
			patience = protocol.SessionLimit
		}
		if isDenied(err) && !k.denied.Swap(true) && k.balanced {
			k.Log.Warn("The master takes no heartbeats from this proxy, and so cannot refuse its old requests (load-balanced). Check auth-user and auth-pass", "err", err)
		}
		if isDenied(err) || err == errOlderMaster {
			k.update(func(s *session) { s.Continued = false })
			k.rest(ctx, isDenied(err) && login == k.Nodes.Own)
		}
	}
}

// isUnreachable reports whether the dial has failed. In a longer one, the kernel would pause for more than a session lasts.
func isUnreachable(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}

// rest waits for retryDenied or, if the proxy lacks a login, until a client has brought one.
func (k *keeper) rest(ctx context.Context, lacksLogin bool) {
	for began := time.Now(); time.Since(began) < retryDenied && await(ctx, k.beatDue); {
		if lacksLogin && k.Loops.AnyLogin() != k.Nodes.Own {
			return
		}
	}
}

func isDenied(err error) bool { return nodeconn.HasCode(err, "NOAUTH", "WRONGPASS", "NOPERM") }

// beat uses one connection until it fails or the session ends. It has a connection of its own, so that a heartbeat waits
// behind no client's request.
func (k *keeper) beat(ctx context.Context, master *nodeconn.Conn, patience time.Duration) (answered bool, err error) {
	defer master.Close()
	id := k.current().ID
	clock, err := k.greet(ctx, master, id, patience)
	for ; err == nil; answered = true {
		readAt := time.Now() // the master has read its clock before, so its limit ends no later than the proxy's
		if answered && !await(ctx, k.beatDue) {
			break
		}
		s := k.current()
		if s.ID != id || s.dormant {
			break
		}
		clock, err = ask(ctx, master, protocol.AliveArgs(s.ProxySession, clock+s.left(readAt)), protocol.SessionLimit)
	}
	if nodeconn.HasCode(err, protocol.SessionEndedText) {
		k.noteRefusal(id)
	}
	return answered, err
}

// greet connects, and sends the first heartbeat of the session with the given ID. It returns the master's clock.
func (k *keeper) greet(ctx context.Context, master *nodeconn.Conn, id string, patience time.Duration) (time.Duration, error) {
	connecting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := master.Connect(connecting); err != nil {
		return 0, err
	}
	if master.Hello.RunID == "" { // Connect asks only as the proxy's own user, and hides a denial
		v, err := master.Do(connecting, protocol.HelloArgs(true, false)...)
		if err != nil && !nodeconn.HasCode(err, "ERR unknown") {
			return 0, err
		}
		master.Hello, _ = protocol.ParseHelloReply(v)
	}
	if !master.Hello.Can(protocol.CapRelease050) {
		return 0, errOlderMaster
	}
	clock, err := ask(ctx, master, protocol.AliveArgs(k.current().ProxySession, 0), patience)
	if err == nil {
		if k.denied.Store(false); k.balanced {
			k.Loops.CloseEnded()
		}
		k.update(func(s *session) { s.Continued = s.Continued || s.ID == id })
	}
	return clock, err
}

func ask(ctx context.Context, master *nodeconn.Conn, heartbeat []string, patience time.Duration) (clock time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	v, err := master.Client().Do(ctx, heartbeat...)
	return time.Duration(v.Int) * time.Millisecond, err
}
