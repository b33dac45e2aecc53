package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/netio"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// storedTLS returns the mode in a component's file.
func storedTLS(file string) tlsMode {
	entries, _ := conf.ReadEntries(file) // plan.check reports a damaged file
	switch {
	case !slices.ContainsFunc(entries, func(e conf.Entry) bool { return e.Key == "tls-group-ca" && e.Value != "" }):
		return tlsOff
	case slices.ContainsFunc(entries, func(e conf.Entry) bool { return e.Key == "tls-group-optional" && e.Value == true }):
		return tlsOptional
	}
	return tlsStrict
}

// formerTLS returns the mode that the machine in dir has had. It is in the same file as the members, so a machine
// that has lost it enters its group again.
func formerTLS(dir string) tlsMode {
	if len(storedMembers(dir)) == 0 {
		return tlsStrict
	}
	return storedTLS(File(dir, conf.Sentinel))
}

// probe queries machines without a password: only with TLS if the plan has a CA, and otherwise only without.
func (p plan) probe(ctx context.Context, hosts []string) []peer {
	var a view.Access
	var err error
	if p.tls != tlsOff {
		a.TLS, err = netio.ClientTLS(&conf.TLS{GroupCA: p.caFile()})
	}
	return view.All(hosts, func(host string) peer {
		if err != nil { // the components report it
			return peer{host, err}
		}
		return peer{host, view.AskSentinel(view.WithAccess(ctx, a), p.addr(host, sentinelPort)).Err}
	})
}

// checkStart refuses a start among members that would cut the machine off, or turn TLS off by mistake.
func (p plan) checkStart(ctx context.Context, members []string, entering bool) error {
	before := formerTLS(p.dir)
	if p.tls == tlsOff && (before == tlsOff || p.settings.Value(conf.Sentinel, "tls-replication") == "yes") {
		return nil
	}
	others := p.probe(ctx, without(members, p.self))
	if entering {
		return checkReach(p.tls, true, others, len(members))
	}
	return p.checkRestart(before, others)
}

// checkReload refuses a plan whose mode or CA would cut the machine off, now or at its next start. Its own sentinel
// counts too, because that still has the CA in use.
func (p plan) checkReload(ctx context.Context, running plan) error {
	members, otherFile := storedMembers(p.dir), p.caFile() != running.caFile()
	if p.tls == tlsOff && !otherFile || otherFile && len(members) == 1 { // the restart that applies it replaces all components
		return nil
	}
	return checkReach(p.tls, otherFile || p.tls > running.tls, p.probe(ctx, members), len(members))
}

// reconnectWait is how long the proxies get to return to a sentinel that has restarted without their list.
const reconnectWait = 2 * time.Second

// tightenTLS makes a machine strict that is optional only for the sake of machines and proxies without TLS, once none is left.
// It applies no edit of the user's that waits for a reload.
func (m *machine) tightenTLS(ctx context.Context) error {
	p := m.applied
	if p.tls = p.chooseTLS(tlsStrict); p.tls == m.applied.tls {
		return nil
	}
	if slices.ContainsFunc(p.probe(ctx, storedMembers(p.dir)), func(member peer) bool { return !member.answered() }) {
		return nil
	}
	if own := view.AskSentinel(m.loggedIn(ctx), p.addr(p.self, sentinelPort)); own.Err != nil {
		return own.Err
	} else if why := own.Condition(protocol.KindProxyPlain); why != "" {
		return errors.New(why)
	} else if own.Leader == "" || own.Uptime() < reconnectWait {
		return nil
	}
	cfg, err := p.check(nil)
	if err != nil {
		return err
	}
	if err := p.write(nil); err != nil {
		return err
	}
	err = m.reloadComponents(ctx, []conf.Part{conf.Sentinel, conf.Node}) // the proxy follows by AwaitStrict
	m.notes = nil                                                        // the user has seen them at the last reload
	if err == nil {
		m.applied = p
		m.access.Store(&cfg.access)
		m.log.Info("Every machine has the group's TLS, so the ports between components no longer take plain connections")
	}
	return err
}

// AwaitStrict returns true once the supervisor has made a proxy's file strict. It returns false when ctx ends, or at once
// if the file is not a machine's. A reload would disconnect the proxy's TLS clients.
func AwaitStrict(ctx context.Context, file string) bool {
	dir := filepath.Dir(filepath.Dir(file))
	for isOwn := file == File(dir, conf.Proxy) && exists(filepath.Join(dir, recordFile)); isOwn && poll.Sleep(ctx, rewriteEvery/4); {
		if storedTLS(file) == tlsStrict {
			return true
		}
	}
	return false
}

// adoptWait lets every component read a CA file that was just copied. One that missed the rotated file would refuse
// the retired one.
const adoptWait = 2 * time.Second

// ErrOtherCA means that no group on this machine uses a CA file.
var ErrOtherCA = errors.New("holdfast serve does not use this CA here")

// CheckRetirement returns an error unless every member of the group in dir would accept the step from the CA file
// current to retired. The step needs no reload, so nothing else would stop it.
func CheckRetirement(ctx context.Context, dir string, current, retired *groupca.CA) error {
	settings, err := conf.Load[conf.ProxyConfig](File(dir, conf.Proxy), nil)
	if dir == "" || err != nil || settings.Config().TLS.GroupCA == "" {
		return ErrOtherCA
	}
	file := settings.Config().TLS.GroupCA
	if used, err := groupca.Load(file, time.Now()); err == nil && !used.SharesWith(current) {
		return ErrOtherCA
	}
	secure, err := netio.ClientTLS(&conf.TLS{GroupCA: file})
	if err != nil {
		return err
	}
	poll.Sleep(ctx, adoptWait)
	return errors.Join(view.All(Sentinels(dir), func(addr string) error {
		ctx, cancel := context.WithTimeout(ctx, view.Patience)
		defer cancel()
		conn, err := resolver.Default.Dial(ctx, new(net.Dialer), addr)
		if err == nil {
			conn, err = resolver.Default.Secure(ctx, new(net.Dialer), conn, addr, secure)
		}
		if err != nil {
			return fmt.Errorf("cannot see which CA %s uses (%w): start or remove that machine", hostOf(addr), err)
		}
		defer conn.Close()
		if retired.Verify(conn.(*tls.Conn).ConnectionState().PeerCertificates, time.Now()) != nil {
			return fmt.Errorf("%s does not use this file's new CA: copy the file there first", hostOf(addr))
		}
		return nil
	})...)
}
