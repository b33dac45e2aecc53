package standby

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// asksSentinels reports whether Redis Sentinel chooses the server. From a switch on, the server stays the same.
func asksSentinels(s protocol.Site) bool {
	return s.Peer.MasterName != "" && s.State.IsStandby() && s.Pending == 0
}

func (p *poller) pollServer(own protocol.SiteReport) error {
	var unnamed error
	if own.State == protocol.SitePrimary {
		_, unnamed = p.conn.Do(p.ctx, "CLIENT", "SETNAME", protocol.WayBackName)
	}
	asked := time.Now()
	reply, err := p.conn.Do(p.ctx, "INFO")
	if err != nil {
		p.disconnect()
		return err
	}
	info := resp.ParseInfo(reply.Text)
	p.locked(func() {
		if p.Site.State == own.State {
			p.noteServer(own, info, asked)
		}
	})
	switch {
	case info["role"] == "master":
	case asksSentinels(own.Site):
		p.disconnect() // they may have promoted another
	case unnamed != nil:
		return fmt.Errorf("the server cannot be kept as the way back: %w", unnamed)
	case own.State == protocol.SitePrimary:
		return p.keepWayBack(own, info)
	}
	return nil
}

// noteServer takes a server's INFO. The engine lock is held.
func (p *poller) noteServer(own protocol.SiteReport, info resp.Info, asked time.Time) {
	p.found(p.addr)
	p.ServerFields = peer.ReadsExpiringFields(info)
	p.ServerDialect = types.DialectOf(info["redis_version"], info["valkey_version"])
	if next := p.Site; asksSentinels(next) {
		next.Peer.Nodes = []string{p.addr}
		p.change(next)
	}
	p.seen.upstream = net.JoinHostPort(info["master_host"], info["master_port"])
	offset := uint64(info.Int("master_repl_offset"))
	p.seen.wayBack = info["master_link_status"] == "up" && info["master_replid"] == own.End.ID && peer.CheckApplied(info) == nil
	p.seen.conflict = own.State == protocol.SitePrimary && info["role"] == "master"
	if own.State.IsStandby() {
		p.noteSource(sample{asked, offset})
		return
	}
	p.seen.last = time.Now()
	if p.seen.wayBack {
		p.seen.lag.add(sample{asked, own.End.Offset})
		p.seen.lag.reach(offset, time.Now())
	}
}

// unfinished returns how a switch was left, and what finishes or undoes it. At a primary, keepWayBack
// reports that. The engine lock is held.
func (t *term) unfinished() string {
	switch s, fenced := t.Site, peer.IsFence(t.seen.upstream); {
	case !s.Peer.IsServer() && s.State == protocol.SiteFollowing && t.seen.halted:
		return "both sides may refuse writes: see holdfast status there, and repeat holdfast promote; only if that side is lost, add --force"
	case !s.Peer.IsServer() || s.State == protocol.SitePrimary:
	case s.State == protocol.SiteFenced:
		return "this group takes no writes: repeat holdfast promote --back; only if the server is lost, run holdfast promote --force"
	case fenced && t.seen.upstream != peer.Fence(t.Role.Group):
		return "neither side takes writes, and the server's fence does not name this group: if no other group has taken over, " + peer.LiftFence
	case fenced && s.State != protocol.SiteFollowing:
		return "neither side takes writes, and this group cannot take over: if the server has the data, " + peer.LiftFence + "; if not, holdfast promote --force"
	case fenced || s.Pending != 0:
		return "both sides may refuse writes: repeat holdfast promote; to undo the switch instead, if the server has not restarted, " + peer.LiftFence
	case s.State == protocol.SiteFollowing && s.Turn != 0 && slices.ContainsFunc(t.Setup.Users.All(), isWayBack):
		return "the server has taken over, but may lack its own masteruser and masterauth: repeat holdfast promote --back"
	}
	return ""
}

func isWayBack(u *acl.User) bool { return strings.HasPrefix(u.Name()+":", protocol.WayBackName+":") }

// LeadsServer reports whether the node is the serving master of a group whose peer is a server. Any other node may
// have lost data without knowing it. The engine lock is held.
func (c *Coordinator) LeadsServer() bool { return c.leads() && c.Site.Peer.IsServer() }

// lockOutWayBack deletes the server's login at a group that has lost data. The server may have the last copy, which a
// full resync would replace. The engine lock is held.
func (c *Coordinator) lockOutWayBack() {
	for _, u := range c.Setup.Users.All() {
		if isWayBack(u) {
			c.Setup.UserDeleted(c.Setup.Users.Delete(u.Name()))
			c.Setup.ShareUsers(u.Name())
		}
	}
}

// keepWayBack points the server at this master if it replicates another node of the group. Any other server may have
// data that the group lacks, and is left alone.
func (p *poller) keepWayBack(own protocol.SiteReport, info resp.Info) (err error) {
	switch upstream := net.JoinHostPort(info["master_host"], info["master_port"]); {
	case upstream != own.Master && slices.Contains(own.Nodes, upstream):
		p.Log.Info("Pointing the server that is the way back at this master", "server", p.addr, "was", upstream)
		host, port, _ := net.SplitHostPort(own.Master)
		_, err = p.conn.Do(p.ctx, "REPLICAOF", host, port)
	case peer.IsFence(upstream), upstream != own.Master && info["master_replid"] != own.End.ID:
		err = errors.New("the server does not replicate this group: finish the switch with holdfast promote")
	default:
		err = cmp.Or(peer.CheckApplied(info), peer.CheckLink(info))
	}
	return err
}
