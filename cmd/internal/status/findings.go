package status

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/election/verdict"
)

type findings []verdict.Finding

// findings returns the problems and notices that concern the group.
func (p *groupStatus) findings() (all findings) {
	all = slices.Clone(p.verdicts.Findings)
	all.addOtherProxies(p)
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

func (all *findings) add(reporter string, c protocol.Condition) {
	*all = append(*all, verdict.Finding{From: reporter, Condition: c})
}

// printDigest prints the problems, and then the notices.
func printDigest(w io.Writer, d verdict.Digest) {
	for i, e := range slices.Concat(d.Problems, d.Notices) {
		label := Label(protocol.Condition{Problem: i < len(d.Problems), Kind: e.Kind})
		fmt.Fprintf(w, "  %s from %s: %s\n", label, strings.Join(e.From, ", "), e.Text)
	}
}

// Label returns the severity and kind of a condition, such as "problem (link-down)".
func Label(c protocol.Condition) string {
	if c.Problem {
		return "problem (" + c.Kind + ")"
	}
	return "notice (" + c.Kind + ")"
}
