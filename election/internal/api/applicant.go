package api

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// applicantWait is how long a stranger may keep a connection, and how long an admitted proxy may be silent on it.
const applicantWait = 2 * LeaderWait

// applicant is a connection with groupca.JoinProtocol, which anybody may open. It has one request:
//
//	HOLDFAST JOIN group token-id secret stamp
//
// The peer is admitted by the secret, or by a certificate that it got for the token before. That certificate may have
// expired, so that a host can be off for long: what ends a proxy's rights is the revocation of its token.
type applicant struct {
	*conn
	chain    []*x509.Certificate // not verified
	admitted string              // the token's ID, once the peer has proved that it has it
	expiry   *time.Timer         // closes the connection
}

func newApplicant(c *conn, chain []*x509.Certificate) *applicant {
	a := &applicant{conn: c, chain: chain, expiry: time.AfterFunc(applicantWait, func() { c.tcp.Close() })}
	if issuedAt := chain[0].NotBefore.Add(groupca.Backdate); c.server.CA().VerifyClient(chain, issuedAt) == nil {
		a.admitted = groupca.BearerOf(chain[0]).Token
	}
	return a
}

// handle answers a request. A refusal ends the connection.
func (a *applicant) handle(args []string) {
	a.closing = true
	if len(args) != 6 || !strings.EqualFold(args[0]+" "+args[1], "HOLDFAST JOIN") || args[3] == "" {
		a.fail("NOPERM this connection is only for HOLDFAST JOIN group token secret stamp")
		return
	}
	name, id, secret, stamp := args[2], args[3], args[4], args[5]
	if a.admitted != id && !a.redeem(name, &group.Redeem{ID: id, Hash: hashOf(secret), By: hashOf(groupca.Fingerprint(a.chain[0]))}) {
		return
	}
	g := a.server.Machine.State().Groups[name]
	switch err := g.CheckRevoked(id); {
	case err != nil:
		a.replyStatus(err)
	case !g.HasToken(id):
		a.fail("TRYAGAIN this sentinel has no record of the token: if the group was bootstrapped again, make a new one with holdfast token create")
	default:
		a.admitted, a.closing, a.native = id, false, true
		a.expiry.Reset(applicantWait)
		a.slot.Identify(admission.Proxy)
		a.issue(stamp)
	}
}

// redeem checks a secret, and replies only with a refusal. A reusable token needs no leader.
func (a *applicant) redeem(name string, r *group.Redeem) bool {
	g := a.server.Machine.State().Groups[name]
	switch commit, err := r.Check(g, time.Now()); {
	case commit || !g.HasToken(r.ID) && g.CheckRevoked(r.ID) == nil: // this sentinel may lag behind
		if !a.changeTokens(name, r, func(g *group.Group) bool { return g.HasToken(r.ID) }) {
			return false
		}
	case err != nil:
		a.replyStatus(err)
		return false
	}
	a.server.Log.Info("A proxy has joined with a token", "token", protocol.TokenName(r.ID), "addr", a.nc.RemoteAddr().String())
	return true
}

// issue replies with a new certificate, or with OK if stamp shows that the proxy knows the CAs and the sentinels.
func (a *applicant) issue(stamp string) {
	s := a.server
	ca, reply := s.CA(), protocol.JoinReply{Sentinels: s.Machine.State().SentinelAddrs()}
	for _, c := range ca.Trusted() {
		reply.CAs = append(reply.CAs, c.Raw)
	}
	if reply.Stamp = hashOf(fmt.Sprintf("%s %s", reply.CAs, reply.Sentinels)); reply.Stamp == stamp {
		a.ok()
		return
	}
	var err error
	if reply.Chain, err = ca.Proxy(a.admitted, a.chain[0].PublicKey, s.Settings.Config().TLS.GroupLifetime, time.Now()); err != nil {
		a.replyStatus(err)
		return
	}
	text, _ := json.Marshal(reply) // no field can fail to marshal
	a.out = resp.AppendBulk(a.out, text)
}
