package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/cli"
	"holdfast/conf"
)

// connectionFlags are the flags of redis-cli that name a server and log in to it.
type connectionFlags struct {
	host, socket, uri         string
	port, db                  int
	user                      string
	password                  passwordFlags
	ask, quiet                bool
	tls, insecure             bool
	sni, ca, caDir, cert, key string
}

// register adds the flags to s. They take -h, so s needs a flag "help" without a shorthand.
func (f *connectionFlags) register(s *pflag.FlagSet) {
	s.StringVarP(&f.host, "host", "h", "127.0.0.1", "server host")
	s.IntVarP(&f.port, "port", "p", 6380, "server port")
	s.StringVarP(&f.socket, "socket", "s", "", "server's Unix socket; overrides host and port")
	s.StringVarP(&f.uri, "uri", "u", "", "server URI: redis://user:password@host:port/db, rediss:// for TLS")
	s.IntVarP(&f.db, "db", "n", 0, "database number")
	s.StringVar(&f.user, "user", "", "user to log in as")
	f.password.register(s, "password to log in with")
	s.StringVar(&f.password.text, "pass", "", "same as --password")
	s.BoolVar(&f.ask, "askpass", false, "prompt for the password")
	s.BoolVar(&f.quiet, "no-auth-warning", false, "do not warn about a password on the command line")
	f.registerTLS(s)
}

func (f *connectionFlags) registerTLS(s *pflag.FlagSet) {
	s.BoolVar(&f.tls, "tls", false, "connect with TLS")
	s.StringVar(&f.sni, "sni", "", "server name to request in the TLS handshake, instead of the host")
	s.StringVar(&f.ca, "cacert", "", "CA certificates for verifying the server; default: the system's")
	s.StringVar(&f.caDir, "cacertdir", "", "directory of CA certificates")
	s.BoolVar(&f.insecure, "insecure", false, "do not verify the server's certificate")
	s.StringVar(&f.cert, "cert", "", "client certificate")
	s.StringVar(&f.key, "key", "", "private key of the client certificate")
}

// options converts the flags to client options.
func (f *connectionFlags) options(flags *pflag.FlagSet) (cli.Options, error) {
	o := cli.Options{Addr: net.JoinHostPort(f.host, strconv.Itoa(f.port)), User: f.user, Password: f.password.text, DB: f.db}
	if f.socket != "" {
		o.Addr = f.socket
		if !filepath.IsAbs(f.socket) && f.socket[0] != '.' { // the client recognizes a path by its first character
			o.Addr = "./" + f.socket
		}
	}
	if err := f.fromURI(&o); err != nil {
		return o, err
	}
	given := flags.Changed("password") || flags.Changed("pass") || f.uri != "" && o.Password != ""
	var err error
	switch {
	case f.ask:
		fmt.Fprint(os.Stderr, "Please input password: ")
		text, err := term.ReadPassword(int(os.Stdin.Fd()))
		fmt.Fprintln(os.Stderr)
		if err != nil {
			return o, err
		}
		o.Password = string(text)
	case given && !f.quiet && isTerminal(os.Stderr):
		fmt.Fprintln(os.Stderr, "Warning: a password on the command line is visible to other users of this machine; use REDISCLI_AUTH, --password-file or --askpass instead.")
	case !given:
		o.Password, err = f.password.read()
	}
	if err == nil && f.tls {
		o.TLS, err = f.tlsConfig()
	}
	return o, err
}

// namesDatabase reports whether -n or the URI names a database, even the default one.
func (f *connectionFlags) namesDatabase(flags *pflag.FlagSet) bool {
	u, err := url.Parse(f.uri)
	return flags.Changed("db") || err == nil && strings.Trim(u.Path, "/") != ""
}

// fromURI parses --uri: redis://[[user:]password@]host[:port][/db].
func (f *connectionFlags) fromURI(o *cli.Options) error {
	if f.uri == "" {
		return nil
	}
	u, err := url.Parse(f.uri)
	switch {
	case err != nil:
		return errors.New("invalid URI: expected redis://user:password@host:port/db")
	case u.Scheme == "rediss":
		f.tls = true
	case u.Scheme != "redis":
		return errors.New("the URI must begin with redis:// or rediss://")
	}
	host, port := u.Hostname(), u.Port()
	if host == "" {
		host = f.host
	}
	if port == "" {
		port = strconv.Itoa(f.port)
	}
	o.Addr = net.JoinHostPort(host, port)
	if u.User != nil {
		name := u.User.Username()
		if password, both := u.User.Password(); both {
			o.User, o.Password = name, password
		} else {
			o.Password = name
		}
	}
	if db := strings.Trim(u.Path, "/"); db != "" {
		if o.DB, err = strconv.Atoi(db); err != nil {
			return fmt.Errorf("the URI's database %q is not a number", db)
		}
	}
	return nil
}

// tlsConfig builds the TLS configuration. Like redis-cli, it verifies the server's certificate chain but not
// its host name.
func (f *connectionFlags) tlsConfig() (*tls.Config, error) {
	cfg, err := netio.ClientTLS(&conf.TLS{CACertFile: f.ca, CACertDir: f.caDir, CertFile: f.cert, KeyFile: f.key})
	if err != nil {
		return nil, err
	}
	cfg.ServerName = f.sni
	if f.insecure {
		cfg.VerifyConnection = nil
	}
	return cfg, nil
}
