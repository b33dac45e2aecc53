package standby

import (
	"fmt"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
)

// minPollPause keeps two masters that prompt each other from polling without rest.
const minPollPause = 10 * time.Millisecond

// poller asks the peer for its state every second, and after each change of the group's own. Its goroutine owns its
// fields, and holds the engine lock only in calls of locked.
type poller struct {
	*term
	conn *client.Conn // to the peer's master, or nil
	addr string

	began        time.Time
	resumeWrites func() // set while writes wait for the peer's first answer
}

func (p *poller) run() {
	defer p.disconnect()
	for engine.Sleep(p.ctx, minPollPause) == nil {
		wasConnected := p.conn != nil
		err := p.poll()
		if wasConnected && p.conn == nil { // the peer may have another master already
			err = p.poll()
		}
		p.locked(func() { p.noteResult(err) })
		p.pollNow.Wait(p.ctx, pollInterval)
	}
}

func (p *poller) poll() error {
	if p.conn == nil {
		if err := p.connect(); err != nil {
			return err
		}
	}
	own, err := p.settledReport()
	if err != nil {
		return err
	}
	if err = p.pollMemory(own); err == nil && p.peer.IsServer() {
		err = p.pollServer(own)
	} else if err == nil {
		err = p.pollGroup(own)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.addr, err)
	}
	return nil
}

func (p *poller) connect() (err error) {
	target := p.peer
	p.locked(func() {
		target = p.Site.Peer
		if !asksSentinels(p.Site) && len(target.Nodes) > 0 {
			target.MasterName = "" // keep to the server that they named last
		}
	})
	p.conn, p.addr, err = peer.ConnectMaster(p.ctx, p.Config(), target)
	return err
}

func (p *poller) disconnect() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// settledReport returns the group's report once it may leave the node, or an error when the term ends.
func (p *poller) settledReport() (own protocol.SiteReport, err error) {
	for ; err == nil; err = engine.Sleep(p.ctx, lagInterval) {
		var settled func() bool
		p.locked(func() { own, settled = p.report(), p.settled() })
		if settled != nil && len(own.Nodes) > 0 && awaitTrue(p.ctx, silenceLimit, settled) {
			break
		}
	}
	return own, err
}

func (p *poller) pollGroup(own protocol.SiteReport) error {
	asked := time.Now()
	from, err := peer.Ask(p.ctx, p.conn, protocol.SiteRequest{Action: protocol.SiteMeet, From: own})
	if err != nil {
		p.disconnect()
		return err
	}
	known := site.IsPeer(from.Site, own)
	p.locked(func() {
		p.meet(from)
		p.seen.stream, p.seen.addr = from.End.ID, ""
		if known {
			p.found(from.Master)
			p.noteSource(sample{asked, from.End.Offset})
		}
	})
	joining := own.State == protocol.SitePrimary && time.Since(p.began) < silenceLimit // holdfast follow tells the source first
	if !known && !joining {
		return fmt.Errorf("that group has not admitted, or no longer has, a peer at %s: run holdfast follow at the standby, or holdfast follow --stop here", own.Master)
	}
	return nil
}

// found directs the link to the master that has answered. The link's connection to a dead machine, or one from before a
// cut, could stay silent for a minute. The engine lock is held.
func (p *poller) found(master string) {
	afterCut := p.seen.err != "" && p.Site.State == protocol.SiteFollowing && !p.contact().Connected
	if conn := p.linkConn; conn != nil && (master != p.seen.master || afterCut) {
		p.Tasks.Go(func() { conn.Close() }) // with TLS it may block
		p.linkConn = nil
	}
	p.seen.addr, p.seen.master = p.addr, master
}

// noteResult records how a poll has ended. The engine lock is held.
func (p *poller) noteResult(err error) {
	if p.resumeWrites != nil && err == nil { // otherwise the pause runs to its limit
		p.resumeWrites()
		p.resumeWrites = nil
	}
	if p.conn == nil {
		p.seen.stream, p.seen.wayBack = "", false
		p.seen.conflict = p.seen.conflict && time.Since(p.seen.last) < silenceLimit
	} else {
		p.seen.answered = time.Now()
	}
	if err != nil {
		if p.seen.err == "" {
			p.Log.Warn("No contact with the other site", "err", err)
		}
		p.seen.err = err.Error()
	} else if p.seen.err != "" {
		p.seen.err = ""
		p.Log.Info("In contact with the other site", "addr", p.addr)
	}
}
