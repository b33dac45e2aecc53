package consensus

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
)

// Passwords protect the raft port. Two members prove that they share a password without sending it:
//
//  1. The caller sends a nonce, and the listener replies with its own.
//  2. For each of its passwords, the caller sends a proof: an HMAC of both nonces, keyed with the
//     password.
//  3. The listener replies with its own proof for the first shared password. A caller without a shared
//     password gets nothing that would help it guess one.
//
// The password handshake authenticates both ends of the connection. It does not protect the data that
// follows; only TLS does.
type Passwords struct {
	All []string
	// Required is true if peers must know a password. It is false while a password is being rolled
	// out, so that sentinels that have none yet are still accepted.
	Required bool

	// OfMasters returns the passwords of the monitored masters, for Node.Challenge. It may be nil.
	OfMasters func() []string
	self      string // this member's raft address
}

// loginLine is one JSON message of the password handshake between two raft members.
type loginLine struct {
	Nonce  string   `json:"nonce,omitempty"`
	Proofs []string `json:"proofs,omitempty"`
}

const (
	loginStart = '{'     // the first byte of a loginLine; no greeting or request of raft begins with it
	loginLimit = 4 << 10 // maximum size of a loginLine, in bytes
)

var (
	errNoLogin       = errors.New("the other sentinel was refused because it has no password: give all sentinels the same password, and set password-optional until all have it")
	errRevoked       = errors.New("the connection was made without a password that is required now; the sentinels must reconnect with the current password")
	errOtherPassword = errors.New("the two sentinels have no password in common: give all sentinels the same password")
)

func (c *Config) passwords() Passwords {
	if c.Passwords == nil {
		return Passwords{}
	}
	p := c.Passwords()
	p.self = c.ownAddr()
	return p
}

// nonces holds the random values that the two ends contribute to one password handshake.
type nonces struct{ caller, listener string }

// proof returns an HMAC of both nonces, which shows that the sender knows the password. The HMAC also
// covers the sender's role, so that neither end can return the other's proof as its own.
func (n nonces) proof(role, password string) string {
	mac := hmac.New(sha256.New, []byte(password))
	fmt.Fprintf(mac, "holdfast raft %s %q %q", role, n.caller, n.listener)
	return hex.EncodeToString(mac.Sum(nil))
}

// proven returns the first configured password that the peer knows, as shown by one of the HMACs in
// proofs.
func (p Passwords) proven(n nonces, role string, proofs []string) (string, error) {
	for _, proof := range proofs {
		for _, password := range p.All {
			if hmac.Equal([]byte(proof), []byte(n.proof(role, password))) {
				return password, nil
			}
		}
	}
	return "", errOtherPassword
}

func exchange(conn net.Conn, line loginLine) (reply loginLine, err error) {
	if err = writeLine(conn, line); err == nil {
		err = readLine(conn, loginLimit, &reply)
	}
	return reply, err
}

// logIn runs the caller's side of the password handshake. It returns the password that the listener
// has proved to know.
func (p Passwords) logIn(conn net.Conn) (string, error) {
	n := nonces{caller: rand.Text()}
	reply, err := exchange(conn, loginLine{Nonce: n.caller})
	if err != nil {
		return "", fmt.Errorf("the other sentinel may not support the password handshake: no reply (an earlier release?): %w", err)
	}
	n.listener = reply.Nonce
	var own loginLine
	for _, password := range p.All {
		own.Proofs = append(own.Proofs, n.proof("caller", password))
	}
	if reply, err = exchange(conn, own); err != nil {
		return "", err
	}
	return p.proven(n, "listener", reply.Proofs)
}

// answer runs the listener's side of the password handshake. It returns the password that the caller
// has proved to know.
func (p Passwords) answer(conn net.Conn) (string, error) {
	var first loginLine
	if err := readLine(conn, loginLimit, &first); err != nil {
		return "", err
	}
	n := nonces{caller: first.Nonce, listener: rand.Text()}
	reply, err := exchange(conn, loginLine{Nonce: n.listener})
	if err != nil {
		return "", err
	}
	p.All = slices.Concat(p.All, p.challengeKeys(p.self))
	password, err := p.proven(n, "caller", reply.Proofs)
	if err != nil {
		return "", errors.Join(err, writeLine(conn, loginLine{}))
	}
	return password, writeLine(conn, loginLine{Proofs: []string{n.proof("listener", password)}})
}

// dial connects to the raft port of another member and logs in.
func (n *Node) dial(ctx context.Context, addr string) (net.Conn, error) {
	passwords := n.cfg.passwords()
	if len(passwords.All) == 0 {
		return n.dialWithoutLogin(ctx, addr)
	}
	conn, err := n.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	password, err := passwords.logIn(conn)
	if !stop() {
		return nil, ctx.Err()
	}
	if err == nil {
		return &authenticated{Conn: conn, passwords: n.cfg.passwords, password: password}, nil
	}
	conn.Close()
	if passwords.Required {
		return nil, fmt.Errorf("failed raft login at %s: %w", addr, err)
	}
	if !n.unsecured.repeats("password " + addr) {
		n.log.Warn("Connecting to another sentinel's raft port without the password, as password-optional allows", "raft", addr, "error", err.Error())
	}
	return n.dialWithoutLogin(ctx, addr)
}

// dialWithoutLogin connects to addr without a password. The connection fails as soon as the
// configuration requires a password.
func (n *Node) dialWithoutLogin(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &authenticated{Conn: conn, passwords: n.cfg.passwords}, nil
}

// authenticate runs the password handshake on an accepted connection if its first byte starts one.
// Otherwise it returns an error if a password is required.
func authenticate(conn net.Conn, first byte, passwords func() Passwords) (_ net.Conn, err error) {
	c := &authenticated{Conn: conn, passwords: passwords}
	switch p := passwords(); {
	case first == loginStart:
		c.password, err = p.answer(conn)
	case p.Required:
		err = errNoLogin
	}
	return c, err
}

// authenticated is a raft connection that remembers the password used to log in. Reads and writes fail
// if the configuration requires a password and no longer lists the remembered one. The sentinel that
// opened the connection then reconnects.
type authenticated struct {
	net.Conn
	passwords func() Passwords
	password  string // the password used to log in; "" if there was no login
}

func (c *authenticated) revoked() bool {
	p := c.passwords()
	return p.Required && !slices.Contains(p.All, c.password)
}

func (c *authenticated) Write(b []byte) (int, error) {
	if c.revoked() {
		return 0, errRevoked
	}
	return c.Conn.Write(b)
}

func (c *authenticated) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.revoked() {
		return 0, io.EOF // EOF is the only error that raft does not log
	}
	return n, err
}
