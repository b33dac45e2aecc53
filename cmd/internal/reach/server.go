package reach

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/term"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Server is all that a tool needs to connect.
type Server struct {
	Addr string // host:port, or the path of a Unix socket
	view.Login
	TLS     *tls.Config // nil: without TLS
	DB      int
	NamesDB bool // the user has named a database, even if it is the default one
	// NodeTLS returns the configuration for the nodes behind a proxy. It is nil for nodes that need a
	// component's certificate (groupCA) if there is no CA to issue one.
	NodeTLS func(groupCA bool) (*tls.Config, error)

	typed  name
	port   *port // nil unless the server is a component of this machine's group
	denied error // why this machine's files could not supply what the user has left out
}

// Server returns the server that the flags and the tool's address argument, if any, name.
func (f *Flags) Server(ctx context.Context, args ...string) (Server, error) {
	n, err := f.merge(args)
	if err != nil {
		return Server{}, err
	}
	m, err := f.machine()
	if err != nil {
		return Server{}, err
	}
	s, err := f.resolve(ctx, m, n, conf.Proxy, f.Port)
	switch {
	case err != nil:
		return s, err
	case s.TLS == nil && !f.Snapshot:
		f.WarnOfTLS()
	case f.groupCA != "" && f.hasFiles() && !f.Snapshot:
		warn("--tls-group-ca has no effect with --cacert, --cacertdir or --cert")
	}
	if s.User != "" && s.Password == "" {
		warn("the user %s has no effect without a password", s.User)
	}
	if n.host+f.socket+s.Password == "" {
		s.denied = f.denied
	}
	if s.port == nil && f.set.Changed("dir") {
		warn("--dir has no effect: %s is no component of that group", s.Addr)
	}
	if f.redisCLI && n.password != "" && !f.ask && !f.quiet && term.IsTerminal(int(os.Stderr.Fd())) {
		warn("a password on the command line is visible to other users of this machine; use REDISCLI_AUTH, --password-file or --askpass instead.")
	}
	return s, nil
}

// AdminAddr is like Server for an admin port, which has neither a password nor TLS. The default is the proxy's.
func (f *Flags) AdminAddr(args ...string) (string, error) {
	n, err := f.merge(args)
	if err != nil {
		return "", err
	}
	m, err := f.machine()
	own := name{host: "127.0.0.1", port: "9121"}
	if m != nil && m.admin != "" {
		own, _ = parse(m.admin)
	}
	n.fill(own)
	return net.JoinHostPort(n.host, n.port), err
}

// resolve completes a name. Without a port, it means that kind of component in m's group, and number elsewhere.
func (f *Flags) resolve(ctx context.Context, m *machine, n name, kind conf.Part, number int) (s Server, err error) {
	s.Addr, s.port = f.locate(ctx, m, n, kind, number)
	s.typed = n
	s.DB, _ = strconv.Atoi(n.db)
	if s.DB != 0 && f.Risk < Fills && !f.redisCLI {
		warn("the URI's database has no effect")
	}
	s.User, s.Password, s.NamesDB = n.user, n.password, n.db != ""
	if s.Password == "" || f.ask {
		if s.Password, err = f.readPassword(); err != nil {
			return s, err
		}
		if f.isGroupPassword(s) {
			s.User = cmp.Or(s.User, protocol.GroupUser)
		} else if s.Password != "" && !f.redisCLI {
			s.User = cmp.Or(s.User, "default") // a server without a password accepts AUTH only with a user
		}
	}
	var found, nodes *tls.Config
	if p := s.port; p != nil {
		if found, err = p.tlsConfig(); err != nil && n.tls != "no" && !f.hasFiles() {
			return s, fmt.Errorf("the TLS settings in %s: %w", m.dir, err)
		}
		ownUser := s.User == "" || s.User == cmp.Or(p.login.User, "default") || s.User == "default" && p.login.User == protocol.GroupUser
		if exposed := p.tls && n.tls == "no"; s.Password == "" && !f.typedPassword() && ownUser && !exposed {
			s.User, s.Password = cmp.Or(s.User, p.login.User), p.login.Password
		}
		nodes = m.access.TLS
	}
	s.NodeTLS = func(groupCA bool) (*tls.Config, error) {
		if groupCA && f.groupCA == "" {
			return nodes, nil
		}
		return f.tlsConfig(groupCA, nodes)
	}
	if n.tls == "yes" || n.tls == "" && s.port != nil && s.port.tls {
		if s.TLS, err = f.tlsConfig(false, found); err != nil {
			return s, err
		}
	}
	if n.tls == "yes" {
		s.TLS.ClientSessionCache = nil // it would let tls-group-optional fall back to a plain connection
	}
	return s, nil
}

// isGroupPassword reports whether the password comes from where components take theirs, or is this machine's. For
// cli, -a and REDISCLI_AUTH always mean the default user, as they do for redis-cli.
func (f *Flags) isGroupPassword(s Server) bool {
	fromFile := f.passwordFile != "" || slices.Contains(f.passwords, s.Password)
	fromVariable := f.password+os.Getenv("REDISCLI_AUTH") == "" && s.Password == conf.PasswordInEnvironment()
	ofMachine := !f.redisCLI && s.port != nil && s.Password == s.port.login.Password
	return s.Password != "" && (fromFile || fromVariable || ofMachine)
}

// locate returns the address that a name means, and its port if that belongs to m's group. m may be nil.
func (f *Flags) locate(ctx context.Context, m *machine, n name, kind conf.Part, number int) (string, *port) {
	if f.socket != "" {
		if !filepath.IsAbs(f.socket) && f.socket[0] != '.' { // the client recognizes a path by its first character
			return "./" + f.socket, nil
		}
		return f.socket, nil
	}
	host, port := cmp.Or(n.host, "127.0.0.1"), cmp.Or(n.port, strconv.Itoa(number))
	literal := net.JoinHostPort(host, port)
	if m == nil {
		return literal, nil
	}
	addr, p := m.find(ctx, n.host, cmp.Or(n.port, m.defaultPort(kind, n.tls == "yes")))
	if p == nil {
		return literal, nil
	}
	same, ours := m.find(ctx, host, port)
	if same == addr || f.Risk == Reads || f.set.Changed("dir") {
		return addr, p
	}
	if ours == nil && listens(ctx, literal) {
		warn("using the server at %s; for the one that holdfast %s runs at %s, add --dir %s", literal, m.command, addr, m.dir)
		return literal, nil
	}
	if f.Risk >= Fills {
		fmt.Fprintf(os.Stderr, "Using %s, the %s of holdfast %s in %s\n", addr, p.kind, m.command, m.dir)
		_ = f.set.Set("dir", m.dir) // so that the command that resumes a restore has the same target everywhere
	}
	return addr, p
}
