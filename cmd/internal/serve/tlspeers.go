package serve

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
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

// modeWait is how long a start or a reload waits for the other machines to show their modes.
const modeWait = time.Second

// access has the proxy's credentials, with which the supervisor queries the group.
type access struct {
	usual   view.Access
	tlsOnly view.Access // never falls back to a plain connection; without a CA, it only shows that a port has TLS
}

func newAccess(proxy *conf.ProxyConfig) (a access, err error) {
	if a.usual, err = view.ProxyAccess(proxy); err != nil || proxy.TLS.Outgoing {
		return a, err
	}
	strict := *proxy
	if strict.TLS.GroupOptional = false; strict.TLS.GroupCA == "" {
		strict = conf.ProxyConfig{Common: conf.Common{TLS: conf.TLS{Outgoing: true}}}
	}
	a.tlsOnly, err = view.ProxyAccess(&strict)
	return a, err
}

func (a *access) strict() *access { return &access{a.tlsOnly, a.tlsOnly} }

type tlsOnlyKey struct{}

// in returns a context whose queries use a.
func (a *access) in(ctx context.Context) context.Context {
	return context.WithValue(view.WithAccess(ctx, a.usual), tlsOnlyKey{}, a.tlsOnly)
}

// meet asks a machine's sentinel, in a way that also shows the machine's mode.
func (p plan) meet(ctx context.Context, host string) (view.Sentinel, peer) {
	addr := p.addr(host, sentinelPort)
	tlsOnly, _ := ctx.Value(tlsOnlyKey{}).(view.Access)
	if p.caFile() == "" {
		s := view.AskSentinel(ctx, addr)
		if !hasAnswered(s) && tlsOnly.TLS != nil && !isUnreachable(s.Err) && isDistrust(view.AskSentinel(view.WithAccess(ctx, tlsOnly), addr).Err) {
			return s, peer{host, tlsStrict}
		}
		return s, peer{host, tlsOff}
	}
	s, mode := view.AskSentinel(view.WithAccess(ctx, tlsOnly), addr), tlsUnknown
	switch {
	case s.Term > 0 && !slices.ContainsFunc(s.Conditions, func(c protocol.Condition) bool { return c.Kind == protocol.KindTLSOptional }):
		mode = tlsStrict
	case hasAnswered(s):
		mode = tlsOptional
	case isDistrust(s.Err):
		mode = tlsForeign
	case errors.Is(s.Err, resolver.ErrPlain):
		mode = tlsOff
	}
	return s, peer{host, mode}
}

func hasAnswered(s view.Sentinel) bool {
	_, refused := errors.AsType[*view.Refused](s.Err)
	return s.Err == nil || refused || answerOf("", s).err == nil
}

func isUnreachable(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return op != nil && op.Op == "dial" || errors.Is(err, context.DeadlineExceeded)
}

// isDistrust reports whether one end of a TLS connection has refused the other's certificate.
func isDistrust(err error) bool {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	op, _ := errors.AsType[*net.OpError](err)
	return unknown || errors.Is(err, groupca.ErrNotComponent) || op != nil && op.Op == "remote error"
}

// modes returns the modes of machines.
func (p plan) modes(ctx context.Context, hosts []string) []peer {
	ctx, cancel := context.WithTimeout(ctx, modeWait)
	defer cancel()
	return view.All(hosts, func(host string) peer {
		_, found := p.meet(ctx, host)
		return found
	})
}

// settleTLS chooses the mode with which the machine starts among members, and refuses one that would cut it off.
func (m *machine) settleTLS(ctx context.Context, members []string, entering bool) error {
	p := &m.plan
	before, err := readRecord(p.dir)
	if err != nil || p.tls == tlsOff && before.TLS == tlsOff && !entering {
		return err
	}
	others := p.modes(m.loggedIn(ctx), without(members, p.self))
	p.tls = p.chooseTLS(before.TLS, isSecured(others))
	if p.tls == tlsStrict {
		m.access.Store(m.access.Load().strict())
	}
	return checkReach(p.tls, entering || p.tls != before.TLS, others, len(others)+1)
}

// checkReload refuses a plan whose mode or CA would cut the machine off, now or at its next start. Its own sentinel
// counts too, because that still has the CA in use.
func (m *machine) checkReload(ctx context.Context, p plan, cfg *configs) error {
	if p.tls == tlsOff && m.applied.tls == tlsOff {
		return nil
	}
	members := storedMembers(p.dir)
	if len(members) == 1 && p.caFile() != m.applied.caFile() { // the restart that applies it replaces all components
		return nil
	}
	return checkReach(p.tls, p.tls != m.applied.tls || p.caFile() != m.applied.caFile(), p.modes(cfg.access.in(ctx), members), len(members))
}

// tightenTLS makes a machine strict that is optional only for the sake of members without TLS, once none is left.
// It applies no edit of the user's that waits for a reload.
func (m *machine) tightenTLS(ctx context.Context) error {
	p := m.applied
	if p.tls = p.chooseTLS(p.tls, true); p.tls == m.applied.tls {
		return nil
	}
	if asked := m.loggedIn(ctx); !isSecured(p.modes(asked, storedMembers(p.dir))) || !m.isReady(asked) {
		return nil
	}
	err := p.write(nil)
	if err == nil {
		err = m.reloadComponents(ctx, kinds)
		m.notes = nil // the user has seen them at the last reload
	}
	if err == nil {
		m.applied = p
		m.access.Store(m.access.Load().strict())
		m.log.Info("Every machine has the group's TLS, so the ports between components no longer take plain connections")
	}
	return err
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
