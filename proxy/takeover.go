package proxy

import (
	"fmt"
	"net"
	"os"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/unixmsg"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// previous is the process that a proxy takes over from.
type previous struct {
	*unixmsg.Conn
	version int      // of the messages that both know; 0: there is none
	admin   *os.File // the listener of its admin server; nil: this process opens its own
}

// TakeOver has Start go on with the listeners and the clients of the process at the other end of
// from, which calls HandOver.
func (p *Proxy) TakeOver(from *unixmsg.Conn) { p.previous = &previous{Conn: from} }

// inherit takes the listeners of the previous process.
func (p *Proxy) inherit() error {
	if p.previous == nil {
		return nil
	}
	p.masterSees.otherProcess.Store(true)
	var w welcome
	files, err := p.previous.Receive(&w)
	if err != nil {
		return fmt.Errorf("the previous process hands nothing over: %w", err)
	}
	listeners := map[string]*os.File{}
	for i, addr := range w.Listeners[:min(len(w.Listeners), len(files))] {
		listeners[addr] = files[i]
	}
	p.previous.admin = listeners[adminAddr]
	delete(listeners, adminAddr)
	p.group.inherit(w.Group, p.cfg.Group)
	p.nextID.Store(w.NextID)
	p.server.Inherit(listeners)
	if w.Version == handoverVersion {
		p.previous.version = w.Version
	}
	return nil
}

// topologyWait is how long the clients may stay with the previous process because this one does not know a
// master yet. Without one it holds their requests.
const topologyWait = 3 * time.Second

// takeClients tells the previous process that this one serves, and takes its clients until that one ends.
func (p *Proxy) takeClients() {
	if p.previous == nil {
		return
	}
	p.spawn(func() {
		<-p.stop
		p.previous.Close()
	})
	p.spawn(func() {
		for deadline := time.Now().Add(topologyWait); p.health() != nil && time.Now().Before(deadline) && !p.stopping(); {
			time.Sleep(offerEvery)
		}
		if p.previous.Send(readyToTake{Version: p.previous.version}) == nil {
			p.takeEach()
		}
		p.learnAnswered()
	})
}

func (p *Proxy) takeEach() {
	for n := 0; ; n++ {
		s := new(clientState)
		files, err := p.previous.Receive(s)
		if err != nil { // it has ended
			p.log.Info("took over the clients of the previous process", "clients", n)
			return
		}
		answer := taken{ID: s.ID}
		conns, err := connsOf(files)
		if err != nil {
			answer.Refused = err.Error()
		}
		if p.previous.Send(answer) != nil || err != nil { // from the answer on the client is this process's
			closeConns(conns)
			continue
		}
		m := &netio.Moved{Conn: conns[0], Unread: s.Unread, Unsent: s.Unsent, Session: func(nc *netio.Conn) netio.Session { return p.adopt(nc, s, conns[1:]) }}
		if err := p.server.Adopt(m); err != nil {
			p.log.Warn("cannot go on with a client of the previous process", "client", s.ID, "err", err)
			closeConns(conns)
		}
	}
}

// connsOf returns the connections in files: a client's, and its own one to the master if it has one.
func connsOf(files []*os.File) (conns []net.Conn, err error) {
	defer unixmsg.CloseAll(files)
	for _, f := range files {
		c, err := net.FileConn(f)
		if err != nil {
			closeConns(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	if len(conns) == 0 {
		return nil, fmt.Errorf("it came without a connection")
	}
	return conns, nil
}

func closeConns(all []net.Conn) {
	for _, c := range all {
		c.Close()
	}
}

// learnAnswered has replicas answer reads again once there is no other process with clients of this
// endpoint. What that one has answered is in the master's history by now. So no replica answers
// before it is known to be as far as the master is at this moment.
func (p *Proxy) learnAnswered() {
	loops := p.allLoops()
	if p.answered == nil || len(loops) == 0 {
		p.masterSees.otherProcess.Store(false)
		return
	}
	loops[0].io.Post(loops[0].learnAnswered)
}

func (l *loop) learnAnswered() {
	a := l.proxy.answered
	again := func() { l.io.After(positionRetry, l.learnAnswered) }
	x := &extra{onFail: again, onReply: func(frame []byte) ([]byte, bool) {
		v, _ := resp.Parse(frame)
		at, ok := protocol.ParseEpochReply(v)
		if !ok && l.masterIsNative() { // it is busy, for example
			again()
			return nil, true
		}
		if ok {
			if t := a.inEpoch(at.Epoch); t != nil {
				t.raise(anyKey, at.Offset)
			}
		}
		if a.plain.Load() {
			a.times.raise(anyKey, l.proxy.clock.elapsed())
		}
		l.proxy.masterSees.otherProcess.Store(false)
		return nil, true
	}}
	l.upstreamsFor(sessionKey{proto: 2, cred: l.proxy.own}).master.push(entry{repliesLeft: 1, kind: kindOwn, extra: x}, epochRequest)
}
