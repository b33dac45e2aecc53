package consensus

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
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
	// Implied is the secret with which the members log in at each other's client ports. Unless Required is set, it
	// protects the raft port too, by the rules of transition.
	Implied string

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

	samePassword = "give all sentinels the same password (with password-optional until all have it), or else the same sentinel-pass or requirepass"
)

var (
	errNoLogin       = errors.New("the other sentinel was refused because it has no password: " + samePassword)
	errRevoked       = errors.New("the connection was made without a password or TLS that is required now; the sentinels must reconnect")
	errOtherPassword = errors.New("the two sentinels have no password in common: " + samePassword)
)

func (c *Config) passwords() Passwords {
	if c.Passwords == nil {
		return Passwords{}
	}
	p := c.Passwords()
	p.self = c.ownAddr()
	if p.Required {
		p.Implied, p.OfMasters = "", nil
	}
	return p
}

// impliedKey returns a hash of Implied, or "". Members log in with it, and store it instead of the secret. They also
// accept the secret itself, which a member may have as its password.
func (p Passwords) impliedKey() string {
	if p.Implied == "" {
		return ""
	}
	sum := sha256.Sum256([]byte("holdfast raft key " + p.Implied))
	return hex.EncodeToString(sum[:])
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
	return n.dialWith(ctx, addr, func() terms { return n.termsFor(addr) })
}

// dialWith is like dial. The connection fails as soon as the current terms do not admit it.
func (n *Node) dialWith(ctx context.Context, addr string, current func() terms) (net.Conn, error) {
	t := current()
	conn, err := n.connect(ctx, addr, t)
	if err != nil {
		return nil, err
	}
	if len(t.All) == 0 {
		return newAuthenticated(conn, "", current), nil
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	password, err := t.logIn(conn)
	if !stop() {
		return nil, ctx.Err()
	}
	if err == nil {
		return newAuthenticated(conn, password, current), nil
	}
	conn.Close()
	if t.Required {
		return nil, fmt.Errorf("failed raft login at %s: %w", addr, err)
	}
	if !n.unsecured.repeats("password " + addr) {
		n.log.Warn("Connecting to another sentinel's raft port without the password, which is not required of it yet", "raft", addr, "error", err.Error())
	}
	if conn, err = n.connect(ctx, addr, t); err != nil {
		return nil, err
	}
	return newAuthenticated(conn, "", current), nil
}

// authenticated is a raft connection that remembers what its other end has shown. Reads and writes fail once the
// terms do not admit that any more. The sentinel that opened the connection then reconnects.
type authenticated struct {
	net.Conn
	terms    func() terms
	password string // the password used to log in; "" if there was no login
	hasTLS   bool
}

func newAuthenticated(conn net.Conn, password string, current func() terms) *authenticated {
	_, hasTLS := conn.(*tls.Conn)
	return &authenticated{Conn: conn, terms: current, password: password, hasTLS: hasTLS}
}

// check returns an error unless the current terms admit the connection.
func (c *authenticated) check() error { return c.terms().check(c.password, c.hasTLS) }

// restrict replaces the terms of an accepted connection once its caller is known, and checks them.
func (c *authenticated) restrict(current func() terms) error {
	c.terms = current
	return c.check()
}

func (c *authenticated) Write(b []byte) (int, error) {
	if c.check() != nil {
		return 0, errRevoked
	}
	return c.Conn.Write(b)
}

func (c *authenticated) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.check() != nil {
		return 0, io.EOF // EOF is the only error that raft does not log
	}
	return n, err
}
