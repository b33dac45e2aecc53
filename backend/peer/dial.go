// Package peer connects to the other side of a pair, a standby's source or a primary's standby, by the source-*
// directives. Nodes and tools share it, so that what a tool has checked also works for the node.
//
// The group's own password goes only to a server that has proved the group's CA. No connection falls back to plain
// TCP, not even with tls-group-optional: whoever answers in the peer's place can fence the group.
package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/groupca"
	"holdfast/backend/netio"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// CheckAddr returns an error unless a peer can have this address.
func CheckAddr(addr string) error {
	host, port, _ := net.SplitHostPort(addr)
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 || !conf.IsHost(host) {
		return fmt.Errorf("%.80q is not an address: expected HOST:PORT or [IPv6]:PORT", conf.HideURLPasswords(addr))
	}
	return nil
}

// Connect is like Dial, for requests and replies.
func Connect(ctx context.Context, cfg *conf.NodeConfig, addr string) (*client.Conn, error) {
	conn, err := Dial(ctx, cfg, addr)
	if err != nil {
		return nil, err
	}
	return client.New(conn, client.Options{}), nil
}

// Dial connects to one of the peer's nodes, servers or Redis Sentinels, and logs in.
func Dial(ctx context.Context, cfg *conf.NodeConfig, addr string) (net.Conn, error) {
	secure, passwords, err := credentials(cfg)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, client.DefaultTimeout)
	defer cancel()
	var dialer net.Dialer
	if ip := net.ParseIP(cfg.BindSourceAddr); ip != nil {
		dialer.LocalAddr = &net.TCPAddr{IP: ip}
	}
	conn, err := resolver.Default.Dial(ctx, &dialer, addr)
	if err != nil {
		return nil, err
	}
	if conn, err = resolver.Default.Secure(ctx, &dialer, conn, addr, secure); err != nil {
		return nil, fmt.Errorf("no TLS connection (set source-ca to the CA of the other side, or source-tls to no if it has none): %w", protocol.TLSError{Err: err})
	}
	if err := logIn(ctx, client.New(conn, client.Options{}), cfg.SourceUser, passwords); err != nil {
		conn.Close()
		return nil, err
	}
	_ = conn.SetDeadline(time.Time{}) // fails only if the connection is closed, which its next use reports
	return conn, nil
}

// logIn tries each password. A server that needs none, as is common for Redis Sentinel, may refuse them all.
func logIn(ctx context.Context, conn *client.Conn, user string, passwords []string) error {
	var refusal error
	for _, password := range passwords {
		if _, refusal = conn.LogIn(ctx, cmp.Or(user, protocol.GroupUser), password); refusal == nil {
			return nil
		} else if expectsTLS(refusal) {
			break
		}
	}
	reply, err := conn.Do(ctx, "PING")
	switch needsLogin := strings.HasPrefix(reply.Text, "NOAUTH"); {
	case expectsTLS(cmp.Or(refusal, err)):
		return fmt.Errorf("the other side uses TLS (check source-ca and source-tls): %w", cmp.Or(refusal, err))
	case needsLogin && user != "": // Redis Sentinel does not have the users of its servers
		return logIn(ctx, conn, "", passwords)
	case needsLogin:
		return fmt.Errorf("%w (check source-password-file and source-user): %w", errLogIn, cmp.Or(refusal, err))
	case err != nil && !errors.As(err, new(resp.Error)):
		return fmt.Errorf("no reply (if the other side uses TLS, check source-ca and the client certificate, tls-client-cert-file): %w", err)
	}
	return nil
}

// credentials reads the files that the directives name. secure is nil for plain TCP.
func credentials(cfg *conf.NodeConfig) (secure *tls.Config, passwords []string, err error) {
	t := cfg.TLS
	if cfg.SourceCA != "" {
		t.GroupCA, t.CACertFile, t.CACertDir = "", cfg.SourceCA, ""
		if _, err := groupca.Load(cfg.SourceCA, time.Now()); err == nil {
			t.GroupCA = cfg.SourceCA // a group's nodes require a certificate from their own CA
		}
	}
	switch {
	case cfg.SourceTLS == "no":
	case cfg.SourceTLS == "yes" && cfg.SourceCA == "":
		secure = new(tls.Config)
	case cfg.SourceCA != "" || t.GroupCA != "" || t.Outgoing:
		if secure, err = netio.ClientTLS(&t); err != nil {
			return nil, nil, fmt.Errorf("source-ca: %w", err)
		}
		secure.ClientSessionCache = nil // removes the resolver.Policy, which could allow plain TCP
		if t.GroupCA != "" && t.GroupCA == cfg.TLS.GroupCA {
			passwords = cfg.Passwords
		}
	}
	if cfg.SourcePasswordFile != "" {
		if passwords, err = conf.ReadPasswords(cfg.SourcePasswordFile); err != nil {
			return nil, nil, fmt.Errorf("source-password-file: %w", err)
		}
	}
	return secure, passwords, nil
}
