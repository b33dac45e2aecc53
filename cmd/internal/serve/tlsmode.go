package serve

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// tlsMode says what a machine's ports between components take.
type tlsMode int

const (
	tlsOff      tlsMode = iota // the machine has no tls-group-ca
	tlsOptional                // the group's TLS, and plain connections
	tlsStrict                  // only the group's TLS
)

func (o *options) caFile() string   { return o.settings.Value(conf.Sentinel, "tls-group-ca") }
func (o *options) optional() string { return o.settings.Value(conf.Sentinel, "tls-group-optional") }

// chooseTLS returns the mode of a machine that had the mode before. What the other machines answer does not count,
// because anybody can pretend to be one without TLS, and would be sent the password.
//
//  1. The operator's tls-group-optional counts.
//  2. A strict machine stays strict. So does one that enters a group (formerTLS).
//  3. A member that has run without TLS is optional, until tightenTLS has seen that all have it.
func (o *options) chooseTLS(before tlsMode) tlsMode {
	switch {
	case o.caFile() == "":
		return tlsOff
	case o.optional() == "no", o.optional() == "" && before == tlsStrict:
		return tlsStrict
	}
	return tlsOptional
}

// peer is how a machine's sentinel has answered a query.
type peer struct {
	host string
	err  error
}

// answered reports whether the machine has replied, if only with an error.
func (p peer) answered() bool {
	return p.err == nil || errors.As(p.err, new(resp.Error)) || errors.As(p.err, new(*view.Refused))
}

// mismatchError says how another machine's TLS differs, and what to do.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }

// mismatch returns why a machine with the mode own cannot work with p, or nil. A machine whose CA has expired is no
// mismatch, so that the group can restart with a new one.
func (p peer) mismatch(own tlsMode) error {
	reply, _ := errors.AsType[resp.Error](p.err)
	switch {
	case own == tlsOff && strings.Contains(string(reply), "tls-group-ca"):
		return mismatchError("it takes only TLS: give this machine its tls-group-ca; to turn TLS off, first set tls-group-optional on every machine and reload")
	case own == tlsStrict && errors.Is(p.err, resolver.ErrPlain):
		return mismatchError("it has no TLS: give every machine the same tls-group-ca, or set tls-group-optional here until they have it")
	case own != tlsOff && (errors.As(p.err, new(x509.UnknownAuthorityError)) || strings.Contains(fmt.Sprint(p.err), "tls: bad certificate")):
		return mismatchError("it has another CA: copy the same tls-group-ca file to every machine, and change it only with holdfast ca rotate and retire, or while all machines are stopped; if it is the same, compare the clocks")
	}
	return nil
}

// checkReach refuses a mode that cuts the machine off from running members. If the mode is not new, it tolerates as
// many as leave a majority: one misconfigured machine must not keep the others from restarting.
func checkReach(own tlsMode, isNew bool, members []peer, size int) error {
	var lost []string
	var reason error
	for _, p := range members {
		if err := p.mismatch(own); err != nil {
			lost, reason = append(lost, p.host), err
		}
	}
	if len(lost) == 0 || !isNew && size-len(lost) >= supervise.Majority(size) {
		return nil
	}
	return fmt.Errorf("this machine would be cut off from %s (%w)", strings.Join(lost, " and "), reason)
}

// checkRestart is checkReach for a member that had the mode before. It also catches a forgotten tls-group-ca while
// the other machines are down.
func (p plan) checkRestart(before tlsMode, others []peer) error {
	err := checkReach(p.tls, p.tls != before, others, len(others)+1)
	if err == nil && before == tlsStrict && p.tls == tlsOff && p.optional() != "yes" && !slices.ContainsFunc(others, peer.answered) {
		return errors.New("this machine has taken only TLS, and now lacks tls-group-ca: set it again, or confirm with --tls-group-optional yes that TLS is to be off")
	}
	return err
}

// tlsDefaults returns the directives that tls-group-ca implies, unless the user sets them.
func (p plan) tlsDefaults() (all supervise.Settings) {
	if p.caFile() != "" {
		all.Add(conf.Proxy, "tls-port", p.port(proxyTLSPort))
	}
	return all
}

// tlsDirectives returns the directives that override the user's.
func (p plan) tlsDirectives() (all supervise.Settings) {
	for _, kind := range kinds {
		if p.caFile() != "" {
			all.Add(kind, "tls-group-names", strings.TrimSpace(p.self+" "+p.settings.Value(kind, "tls-group-names")))
		}
		if p.tls == tlsOptional {
			all.Add(kind, "tls-group-optional", "yes")
		}
	}
	return all
}

// withCAOf returns p with the CA file of the running machine. Only the proxy would take another one at a reload,
// and might then not reach the node and the sentinel.
func (p plan) withCAOf(running plan) plan {
	o := *p.options
	o.postponed.Add(conf.Node, "tls-group-ca", p.caFile())
	o.settings = slices.DeleteFunc(slices.Clone(o.settings), func(s supervise.Setting) bool { return s.Key == "tls-group-ca" })
	for _, s := range running.settings {
		if s.Key == "tls-group-ca" || s.Key == "tls-group-optional" && p.optional() == "" {
			o.settings = append(o.settings, s)
		}
	}
	p.options, p.tls = &o, o.chooseTLS(running.tls)
	return p
}
