package serve

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// tlsMode says what a machine's ports between components take.
type tlsMode string

const (
	tlsOff      tlsMode = ""         // the machine has no tls-group-ca
	tlsOptional tlsMode = "optional" // the group's TLS, and plain connections
	tlsStrict   tlsMode = "strict"   // only the group's TLS

	// Only other machines have these.
	tlsForeign tlsMode = "foreign" // TLS with a CA that this machine does not share
	tlsUnknown tlsMode = "unknown" // no answer
)

// peer is a machine's mode, as its sentinel's port shows it.
type peer struct {
	host string
	mode tlsMode
}

func (o *options) caFile() string { return o.settings.Value(conf.Sentinel, "tls-group-ca") }

// chooseTLS returns the mode of a machine that had the mode before:
//
//  1. The operator's tls-group-optional counts.
//  2. A strict machine stays strict, whatever it hears: anybody can pretend to be a machine without TLS.
//  3. Any other is optional until the group is secured.
func (o *options) chooseTLS(before tlsMode, secured bool) tlsMode {
	switch optional := o.settings.Value(conf.Sentinel, "tls-group-optional"); {
	case o.caFile() == "":
		return tlsOff
	case optional != "yes" && (optional == "no" || before == tlsStrict || secured):
		return tlsStrict
	}
	return tlsOptional
}

// isSecured reports whether every member has the group's TLS. A strict member has seen that already, which spares a
// replaced machine the wait for one that is down.
func isSecured(members []peer) bool {
	has := func(mode tlsMode) bool {
		return slices.ContainsFunc(members, func(p peer) bool { return p.mode == mode })
	}
	return !has(tlsOff) && (has(tlsStrict) || !has(tlsUnknown) && !has(tlsForeign))
}

// mismatchError says how another machine's TLS differs, and what to do.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }

// mismatch returns why a machine with the mode own cannot work with p, or nil.
func (p peer) mismatch(own tlsMode) error {
	switch {
	case p.mode == tlsForeign:
		return mismatchError("it has another CA: copy the same tls-group-ca file to every machine, and change it only with holdfast ca rotate and retire; if it is the same, compare the clocks")
	case p.mode == tlsOff && own == tlsStrict:
		return mismatchError("it has no TLS: give every machine the same tls-group-ca, or set tls-group-optional here until they have it")
	case p.mode == tlsStrict && own == tlsOff:
		return mismatchError("it takes only TLS: give this machine its tls-group-ca; to turn TLS off, first set tls-group-optional on every machine and reload")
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
	o.settings = slices.DeleteFunc(slices.Clone(o.settings), func(s supervise.Setting) bool { return s.Key == "tls-group-ca" })
	for _, s := range running.settings {
		if s.Key == "tls-group-ca" || s.Key == "tls-group-optional" && p.settings.Value(s.Kind, s.Key) == "" {
			o.settings = append(o.settings, s)
		}
	}
	p.options = &o
	p.tls = o.chooseTLS(running.tls, false)
	return p
}
