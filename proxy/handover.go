package proxy

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/netio/unixmsg"
	"holdfast/election/topology"
	"holdfast/proxy/internal/reload"
)

// startLimit is how long the old process waits for the new process to become ready to serve.
const startLimit = 20 * time.Second

// HandOver transfers the listeners and clients to the new process, which is at the other end of the
// socket next and calls TakeOver. On success, Proxy.Run returns in this process. After an error, this
// process continues to serve everything that was not transferred.
func (p *Proxy) HandOver(next *unixmsg.Conn) error {
	defer next.Close()
	stopped := p.tasks.Context()
	select {
	case <-p.established:
	case <-stopped.Done():
	}
	if stopped.Err() != nil {
		return net.ErrClosed
	}
	p.handing.Lock()
	p.engine.BeginHandover()
	if err := p.handOver(next); err != nil {
		p.engine.CancelHandover()
		p.handing.Unlock()
		return err
	}
	close(p.replaced)
	p.handing.Unlock()
	<-stopped.Done() // keep the socket open: until it closes, the new process sends all reads to the master
	return nil
}

// passAddressOn lets a reload finish first. Only the process that has all clients knows when they are answered.
func (p *Proxy) passAddressOn() {
	<-p.established
	p.handing.Lock()
	defer p.handing.Unlock()
	select {
	case <-p.replaced:
	default:
		p.keeper.Leave()
	}
}

// AwaitRelays waits until the TLS connections to nodes that were handed over in a reload have closed.
// This process relays their traffic for the new process, and must therefore keep running after Run has
// returned.
func (p *Proxy) AwaitRelays() { p.server.AwaitRelays() }

func (p *Proxy) handOver(next *unixmsg.Conn) error {
	addrs, fds, err := p.server.ShareListeners()
	if err != nil {
		return err
	}
	spare := map[string]*os.File{} // copies of the listeners, which keep the ports open if the new process dies
	for i, addr := range addrs {
		spare[addr] = os.NewFile(uintptr(fds[i]), addr)
		defer spare[addr].Close()
	}
	ready, err := p.introduce(next, addrs, fds)
	if err != nil {
		return fmt.Errorf("the next process did not become ready: %w", err)
	}
	p.server.StopListening()
	if ready.Version != reload.Version {
		return nil
	}
	if err := p.engine.Offer(reload.NewOutbox(next, p.successorWait(), p.log), ready.TakesBatch, func() { p.followSuccessor(ready.Master) }); err != nil {
		p.server.Inherit(spare)
		return errors.Join(err, p.server.Listen(addrs))
	}
	return nil
}

// followSuccessor replaces a fixed master that does not serve with the master of the new process, so that the
// requests which wait here are answered and their clients can move. If the reload then fails, the proxy stays
// with that master, which has the writes that were acknowledged meanwhile.
func (p *Proxy) followSuccessor(master string) {
	if p.cfg.Master == "" || master == "" || master == p.watch.Current().Master.Addr {
		return
	}
	if p.monitor.Health() != nil || p.engine.HoldsRequests() {
		p.log.Info("the master does not serve: sending the remaining requests to the master of the new process", "master", master)
		t := &topology.Topology{Phase: topology.Stable, Version: 2, Master: topology.Node{Addr: master, Up: true}}
		p.engine.Repoint(t)
		p.watch.Replace(t)
	}
}

// introduce sends the welcome message and the listeners to the new process, and waits until that
// process is ready to serve.
func (p *Proxy) introduce(next *unixmsg.Conn, addrs []string, fds []int) (r reload.Ready, err error) {
	if p.admin != nil {
		if fd, err := netio.ShareListener(p.admin); err == nil {
			defer syscall.Close(fd)
			addrs, fds = append(addrs, reload.AdminAddr), append(fds, fd)
		}
	}
	w := p.welcome()
	w.Listeners = addrs
	if err := next.Send(w, fds...); err != nil {
		return r, err
	}
	if err := next.SetReceiveLimit(time.Now().Add(startLimit)); err != nil {
		return r, err
	}
	if _, err := next.Receive(&r); err != nil {
		return r, err
	}
	return r, next.SetReceiveLimit(time.Time{})
}

// welcome builds the first message of a handover, with the state that the new process inherits.
func (p *Proxy) welcome() reload.Welcome {
	reach := p.ownReach() // done first because it may be slow, which would make the values below stale
	w := reload.Welcome{
		Version: reload.Version, Reach: reach, Master: p.cfg.Master, Group: p.source.State(), Cluster: p.source.ClusterState(),
		Hosts: resolver.Default.Known(), Settings: p.settings.Current().Overrides, History: p.report.History.Past(),
	}
	p.engine.Bequeath(&w)
	return w
}
