// Package reach is the one way in which the tools name a server: its address, the login and TLS.
//
// Each of the three comes from the first of these sources that has it:
//
//  1. a URI or an address
//  2. the flags
//  3. the environment, for the password
//  4. the files of holdfast serve or up on this machine, if the server is a component of its group
//
// What a source says in vain is reported on standard error.
package reach

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// Risk says what a tool can do to a server that the user did not mean.
type Risk int

// The risks, in increasing order.
const (
	Reads      Risk = iota
	MayWrite        // another server at the default address takes precedence over this machine's
	Fills           // also, an address that the user has not typed is printed
	Overwrites      // also, two different targets are an error
)

// Flags are the flags of redis-cli that name a server and log in to it, with --dir and --tls-group-ca.
type Flags struct {
	Risk     Risk
	Port     int    // its value before Register is the default; 0: 6380
	Dir      string // directory of holdfast serve or up
	Snapshot bool   // the tool goes on to the nodes behind a proxy, and calls WarnOfTLS itself

	set                                *pflag.FlagSet
	host, socket, uri                  string
	db                                 int
	user, password, passwordFile       string
	redisCLI, ask, quiet, secured      bool
	tls, insecure                      bool
	sni, ca, caDir, cert, key, groupCA string

	passwords []string // those of the password file, which may be a pipe
	denied    error    // why the files of holdfast serve could not be looked for
}

// Register adds the flags that all tools have to s.
func (f *Flags) Register(s *pflag.FlagSet) {
	f.set = s
	s.Bool("help", false, "show this help") // without the shorthand that cobra would give it
	s.StringVarP(&f.host, "host", "h", "", "server host, or host:port; default: this machine")
	s.IntVarP(&f.Port, "port", "p", cmp.Or(f.Port, 6380), "server port")
	s.StringVarP(&f.uri, "uri", "u", "", "server URI: redis://user:password@host:port/db, rediss:// for TLS")
	s.StringVar(&f.Dir, "dir", supervise.DefaultDir, "directory of the group that runs on this machine")
	s.StringVar(&f.user, "user", "", "user to log in as")
	s.StringVarP(&f.password, "password", "a", "", "password to log in with; default: the environment variable REDISCLI_AUTH or HOLDFAST_PASSWORD")
	s.StringVar(&f.passwordFile, "password-file", "", "file whose first line, apart from # comments, is the password; default: the environment variable HOLDFAST_PASSWORD_FILE")
	s.BoolVar(&f.tls, "tls", false, "connect with TLS")
	s.StringVar(&f.sni, "sni", "", "server name to request in the TLS handshake, instead of the host")
	s.StringVar(&f.ca, "cacert", "", "CA certificates for verifying the server; default: the system's")
	s.StringVar(&f.caDir, "cacertdir", "", "directory of CA certificates")
	s.BoolVar(&f.insecure, "insecure", false, "do not verify the server's certificate")
	s.StringVar(&f.cert, "cert", "", "client certificate")
	s.StringVar(&f.key, "key", "", "private key of the client certificate; default: the file of --cert")
	s.StringVar(&f.groupCA, "tls-group-ca", "", "connect with TLS as a component of the group that has this CA `file`")
}

// RegisterRedisCLI is like Register, and adds the flags that only tools with redis-cli's connection have.
func (f *Flags) RegisterRedisCLI(s *pflag.FlagSet) {
	f.Register(s)
	f.redisCLI = true
	s.StringVarP(&f.socket, "socket", "s", "", "server's Unix socket; overrides host and port")
	s.IntVarP(&f.db, "db", "n", 0, "database number")
	s.StringVar(&f.password, "pass", "", "same as --password")
	s.BoolVar(&f.ask, "askpass", false, "prompt for the password")
	s.BoolVar(&f.quiet, "no-auth-warning", false, "do not warn about a password on the command line")
}

// Named reports whether a flag names a server.
func (f *Flags) Named() bool { return f.host+f.uri+f.socket != "" || f.set.Changed("port") }

// typedPassword reports whether a password is on the command line. It may be empty.
func (f *Flags) typedPassword() bool { return f.set.Changed("password") || f.set.Changed("pass") }

// readPassword returns the password from the terminal, the flags or the environment.
func (f *Flags) readPassword() (_ string, err error) {
	file, source := f.passwordFile, "--password-file"
	if file == "" && os.Getenv("REDISCLI_AUTH") == "" {
		source = conf.Variable("password-file")
		file = os.Getenv(source)
	}
	switch {
	case f.ask:
		fmt.Fprint(os.Stderr, "Please input password: ")
		defer fmt.Fprintln(os.Stderr)
		text, err := term.ReadPassword(int(os.Stdin.Fd()))
		return string(text), err
	case f.password != "", f.redisCLI && f.typedPassword():
		return f.password, nil
	case file == "":
		return cmp.Or(os.Getenv("REDISCLI_AUTH"), conf.PasswordInEnvironment()), nil
	case f.passwords == nil:
		if f.passwords, err = conf.ReadPasswords(file); err != nil {
			return "", fmt.Errorf("%s: %w", source, err)
		}
	}
	// A server that takes a comment for a password accepts the real one too.
	return f.passwords[max(0, slices.IndexFunc(f.passwords, func(line string) bool { return line[0] != '#' }))], nil
}

// warnOfDenial says, after a failure, that the files of holdfast serve might have supplied what was missing.
func warnOfDenial(denied error) {
	if denied != nil {
		warn("if holdfast serve runs on this machine, its address and password were not found: %v", denied)
	}
}

// hasFiles reports whether the flags say whom to trust or what to present, apart from --tls-group-ca.
func (f *Flags) hasFiles() bool { return f.ca+f.caDir+f.cert != "" }

// tlsConfig returns the configuration that the flags give, or else that of found, which may be nil. If the flags
// give both kinds of certificates, a component's port gets the group's. Like redis-cli, it verifies the server's
// certificate chain but not its host name.
func (f *Flags) tlsConfig(component bool, found *tls.Config) (cfg *tls.Config, err error) {
	f.secured = true
	switch {
	case f.groupCA != "" && (component || !f.hasFiles()):
		cfg, err = netio.ClientTLS(&conf.TLS{GroupCA: f.groupCA})
	case found != nil && !f.hasFiles():
		cfg = found.Clone()
	default:
		cfg, err = netio.ClientTLS(&conf.TLS{CACertFile: f.ca, CACertDir: f.caDir, CertFile: f.cert, KeyFile: cmp.Or(f.key, f.cert)})
		if err != nil && f.cert != "" && f.key == "" {
			err = fmt.Errorf("%w; --cert needs --key, unless its file also holds the key", err)
		}
	}
	if err != nil {
		return nil, err
	}
	cfg.ServerName = f.sni
	if f.insecure {
		cfg.VerifyConnection = nil
	}
	return cfg, nil
}

// WarnOfTLS reports the TLS flags if no connection has needed them so far.
func (f *Flags) WarnOfTLS() {
	for _, name := range []string{"sni", "cacert", "cacertdir", "insecure", "cert", "key", "tls-group-ca"} {
		if f.set.Changed(name) && !f.secured {
			warn("--%s has no effect without --tls", name)
		}
	}
}

func warn(format string, args ...any) { fmt.Fprintf(os.Stderr, "Warning: "+format+"\n", args...) }
