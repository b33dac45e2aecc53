package status

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// finding is a problem or notice, together with the components that report it.
type finding struct {
	protocol.Condition
	reporters []string
}

type findings []finding

// findings returns the problems and notices that concern the group.
func (p *groupStatus) findings() (all findings) {
	for _, f := range p.verdicts.Findings {
		all.add(f.From, f.Condition)
	}
	all.addOtherProxies(p)
	all.addDifferences(p.Nodes)
	for _, s := range p.Strangers {
		all.add("sentinel "+s.Addr, protocol.Condition{Kind: protocol.KindStranger, Text: s.Error()})
	}
	for _, n := range p.Nodes {
		all.addExpired("node "+n.Addr, n.Err)
	}
	for _, s := range p.Sentinels {
		all.addExpired("sentinel "+s.Addr, s.Err)
	}
	for _, x := range p.Proxies {
		all.addExpired("proxy "+x.Addr, x.Err)
	}
	return all
}

// addExpired records a problem if a component could not be asked because of an expired certificate.
func (all *findings) addExpired(component string, err error) {
	if why := whyExpired(err); why != "" {
		all.add(component, protocol.Condition{Problem: true, Kind: "certificate-expired", Text: why})
	}
}

// whyExpired describes the expired certificate that has caused err, or returns "".
func whyExpired(err error) string {
	const advice = "; components load renewed files without a restart"
	if invalid, is := errors.AsType[x509.CertificateInvalidError](err); is && invalid.Reason == x509.Expired {
		return fmt.Sprintf("no new connection is possible, because the certificate %q has expired or is not valid yet (%s): "+
			"renew its file (tls-cert-file or tls-ca-cert-file), or correct the clock"+advice, invalid.Cert.Subject, invalid.Detail)
	}
	if err != nil && strings.Contains(err.Error(), "remote error: tls: expired certificate") { // crypto/tls exports no type for a peer's alert
		return "it refuses the certificate of this command as expired: renew that (tls-client-cert-file, or else tls-cert-file), or the CA's" + advice
	}
	return ""
}

// add records a condition, merging identical ones from different reporters.
func (all *findings) add(reporter string, c protocol.Condition) {
	if at := slices.IndexFunc(*all, func(f finding) bool { return f.Problem == c.Problem && f.Kind == c.Kind && f.Text == c.Text }); at >= 0 {
		(*all)[at].reporters = append((*all)[at].reporters, reporter)
	} else {
		*all = append(*all, finding{c, []string{reporter}})
	}
}

// err returns the first problem, or nil if there are only notices.
func (all findings) err() error {
	for _, f := range all {
		if f.Problem {
			return fmt.Errorf("%s: %s", f.reporters[0], f.Text)
		}
	}
	return nil
}

// print prints the problems, and then the notices.
func (all findings) print(w io.Writer) {
	for _, problems := range []bool{true, false} {
		for _, f := range all {
			if f.Problem == problems {
				fmt.Fprintf(w, "  %s from %s: %s\n", Label(f.Condition), strings.Join(f.reporters, ", "), f.Text)
			}
		}
	}
}

// Label returns the severity and kind of a condition, such as "problem (link-down)".
func Label(c protocol.Condition) string {
	if c.Problem {
		return "problem (" + c.Kind + ")"
	}
	return "notice (" + c.Kind + ")"
}
