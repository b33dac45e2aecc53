package resolver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
)

// A Policy decides whether a link may do without TLS. A configuration made from tls-group-ca carries one as its
// ClientSessionCache, which these links do not otherwise use. It thus reaches every dialer and listener that the
// configuration reaches, also through Clone.
type Policy interface {
	tls.ClientSessionCache
	// Optional reports whether plain connections are allowed now.
	Optional() bool
	// AdmitPlain is like Optional, and also arranges for conn to end once they are no longer allowed.
	AdmitPlain(conn net.Conn) bool
	// Failed logs that the handshake with the server at addr failed, and returns err with advice.
	Failed(addr string, err error) error
}

// ErrPlain means that a server has shown that it does not use TLS.
var ErrPlain = errors.New("the port does not use TLS")

// Secure does the TLS handshake on conn, which d has dialed at addr. If that fails, it closes conn and returns
// what FallBack does. With a nil cfg it returns conn.
func (r *Resolver) Secure(ctx context.Context, d *net.Dialer, conn net.Conn, addr string, cfg *tls.Config) (net.Conn, error) {
	if cfg == nil {
		return conn, nil
	}
	secured := TLSClient(conn, addr, cfg)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return r.FallBack(ctx, d, addr, cfg, err)
	}
	return secured, nil
}

// FallBack follows a handshake that failed with err. It returns a plain connection to addr if the Policy of cfg
// allows one and the server has shown that it is plain, which a certificate error or a timeout does not.
//
// A plain node or sentinel always answers a ClientHello with an error reply: it reads an inline command, up to the
// line feed that is the number of the extension supported_groups.
func (r *Resolver) FallBack(ctx context.Context, d *net.Dialer, addr string, cfg *tls.Config, err error) (net.Conn, error) {
	policy, ok := cfg.ClientSessionCache.(Policy)
	if !ok || errors.Is(err, context.Canceled) {
		return nil, err
	}
	if record, is := errors.AsType[tls.RecordHeaderError](err); is && record.RecordHeader[0] == '-' {
		err = ErrPlain
	}
	if err == ErrPlain && policy.Optional() {
		conn, err := r.Dial(ctx, d, addr)
		if err != nil || policy.AdmitPlain(conn) {
			return conn, err
		}
		conn.Close()
	}
	return nil, policy.Failed(addr, err)
}
