package serve

import (
	"context"
	"crypto/x509"
	"errors"
	"strings"
	"testing"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/resp"
)

func TestModeAtARestart(t *testing.T) {
	const ca, refused = "--tls-group-ca f ", tlsMode(-1)
	var same error
	down, plain, foreign := context.DeadlineExceeded, resolver.ErrPlain, x509.UnknownAuthorityError{}
	strict, expired := resp.Error("ERR this port expects TLS (tls-group-ca)"), errors.New("remote error: tls: internal error")
	for i, c := range []struct {
		flags  string
		before tlsMode
		b, c   error
		want   tlsMode
	}{
		{ca, tlsOff, same, plain, tlsOptional},
		{ca, tlsOff, foreign, plain, refused},
		{ca, tlsStrict, down, down, tlsStrict},
		{ca, tlsStrict, plain, down, tlsStrict},
		{ca, tlsStrict, plain, plain, refused},
		{ca, tlsStrict, foreign, foreign, refused},
		{ca, tlsStrict, expired, expired, tlsStrict},
		{ca + "--tls-group-optional yes", tlsStrict, plain, plain, tlsOptional},
		{ca + "--tls-group-optional no", tlsOff, same, plain, refused},
		{"", tlsOptional, down, down, tlsOff},
		{"", tlsOptional, same, strict, refused},
		{"", tlsStrict, down, down, refused},
		{"", tlsStrict, same, down, tlsOff},
		{"--tls-group-optional yes", tlsStrict, down, down, tlsOff},
	} {
		o, err := parse(strings.Fields("--peers a " + c.flags))
		must(t, err)
		p := plan{options: o, tls: o.chooseTLS(c.before)}
		if p.checkRestart(c.before, []peer{{"b", c.b}, {"c", c.c}}) != nil {
			p.tls = refused
		}
		if p.tls != c.want {
			t.Errorf("case %d: got %d, want %d", i, p.tls, c.want)
		}
	}
}
