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
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/cli"
	"holdfast/conf"
)

// cliFlags are the flags of redis-cli that apply to Holdfast.
type cliFlags struct {
	host, socket, uri         string
	port, db, repeat          int
	user                      string
	password                  passwordFlags
	ask, quiet                bool
	interval                  float64
	resp2, resp3              bool
	raw, formatted            bool
	csv, json, quotedJSON     bool
	between, behind           string
	last, exitCode            bool
	tag                       string
	tls, insecure             bool
	sni, ca, caDir, cert, key string
	pipe                      bool
	pipeTimeout               int
	scan, bigKeys, memKeys    bool
	pattern, kind             string
	count, samples            int
	stat, latency             bool
	latencyHistory            bool
	eval                      string
	rdb, functionsRDB         string
	restore                   string
	replace                   bool
	replica                   bool
	version                   bool
}

func (f *cliFlags) register(s *pflag.FlagSet) {
	s.SetInterspersed(false) // arguments after the command name are not flags, even if they start with a dash
	s.Bool("help", false, "help for cli")
	s.BoolVarP(&f.version, "version", "v", false, "version for cli")
	s.BoolP("cluster", "c", false, "ignored: there is no cluster; accepted so that existing scripts work")
	_ = s.MarkHidden("cluster")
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
	s.BoolVarP(&f.resp2, "resp2", "2", false, "use RESP2")
	s.BoolVarP(&f.resp3, "resp3", "3", false, "use RESP3")
	s.IntVarP(&f.repeat, "repeat", "r", 1, "number of times to send the command; -1: forever")
	s.Float64VarP(&f.interval, "interval", "i", 0, "seconds between two commands of --repeat, or two lines of --stat or --latency-history")
	s.BoolVar(&f.raw, "raw", false, "print replies unformatted")
	s.BoolVar(&f.formatted, "no-raw", false, "print replies formatted for reading")
	s.BoolVar(&f.csv, "csv", false, "print CSV")
	s.BoolVar(&f.json, "json", false, "print JSON; uses RESP3 unless -2 is given")
	s.BoolVar(&f.quotedJSON, "quoted-json", false, "print JSON with all unprintable characters escaped")
	s.StringVarP(&f.between, "delimiter", "d", "\n", "separator between the elements of an unformatted reply")
	s.StringVarP(&f.behind, "end", "D", "\n", "text after an unformatted reply")
	s.BoolVarP(&f.exitCode, "exit-code", "e", false, "exit 1 when the reply is an error (always on)")
	s.BoolVarP(&f.last, "stdin", "x", false, "use standard input as the last argument")
	s.StringVarP(&f.tag, "stdin-tag", "X", "", "use standard input in place of this argument")
	f.registerTLS(s)
	f.registerModes(s)
}

func (f *cliFlags) registerTLS(s *pflag.FlagSet) {
	s.BoolVar(&f.tls, "tls", false, "connect with TLS")
	s.StringVar(&f.sni, "sni", "", "server name to request in the TLS handshake, instead of the host")
	s.StringVar(&f.ca, "cacert", "", "CA certificates for verifying the server; default: the system's")
	s.StringVar(&f.caDir, "cacertdir", "", "directory of CA certificates")
	s.BoolVar(&f.insecure, "insecure", false, "do not verify the server's certificate")
	s.StringVar(&f.cert, "cert", "", "client certificate")
	s.StringVar(&f.key, "key", "", "private key of the client certificate")
}

func (f *cliFlags) registerModes(s *pflag.FlagSet) {
	s.BoolVar(&f.pipe, "pipe", false, "send requests from standard input, and count the replies")
	s.IntVar(&f.pipeTimeout, "pipe-timeout", 30, "seconds without a reply after which --pipe gives up; 0: never")
	s.BoolVar(&f.scan, "scan", false, "print the keys")
	s.BoolVar(&f.bigKeys, "bigkeys", false, "find the values with the most elements")
	s.BoolVar(&f.memKeys, "memkeys", false, "find the values that take the most memory")
	s.IntVar(&f.samples, "memkeys-samples", 5, "number of elements to sample per value; 0: all")
	s.StringVar(&f.pattern, "pattern", "", "with --scan, --bigkeys, --memkeys: only keys that match this pattern")
	s.StringVar(&f.kind, "type", "", "with --scan: only keys of this type")
	s.IntVar(&f.count, "count", 0, "COUNT hint for SCAN")
	s.BoolVar(&f.stat, "stat", false, "print server statistics every second")
	s.BoolVar(&f.latency, "latency", false, "measure the latency of PING")
	s.BoolVar(&f.latencyHistory, "latency-history", false, "like --latency, with a new line every 15 seconds")
	s.StringVar(&f.rdb, "rdb", "", "write a snapshot of the server's data to this file; -: to standard output")
	s.StringVar(&f.restore, "restore", "", "load the keys and functions of this snapshot file into the running server; -: from standard input")
	s.BoolVar(&f.replace, "replace", false, "with --restore: delete all existing keys first")
	s.StringVar(&f.functionsRDB, "functions-rdb", "", "like --rdb, with the server's functions only")
	s.BoolVar(&f.replica, "replica", false, "print the commands that the server sends to its replicas")
	s.StringVar(&f.eval, "eval", "", "run a script from this file; a comma separates its keys from its arguments")
}

// options converts the flags to client options.
func (f *cliFlags) options(flags *pflag.FlagSet) (cli.Options, error) {
	o := cli.Options{Addr: net.JoinHostPort(f.host, strconv.Itoa(f.port)), User: f.user, Password: f.password.text, DB: f.db,
		RESP3: f.resp3 || (f.json || f.quotedJSON) && !f.resp2, Output: f.output(),
		Between: f.between, Behind: f.behind, Repeat: f.repeat, Interval: time.Duration(f.interval * float64(time.Second))}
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

func (f *cliFlags) output() cli.Output {
	switch {
	case f.json:
		return cli.JSON
	case f.quotedJSON:
		return cli.QuotedJSON
	case f.csv:
		return cli.CSV
	case f.raw, !f.formatted && !isTerminal(os.Stdout):
		return cli.Bare
	}
	return cli.ForPeople
}

// fromURI parses --uri: redis://[[user:]password@]host[:port][/db].
func (f *cliFlags) fromURI(o *cli.Options) error {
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
func (f *cliFlags) tlsConfig() (*tls.Config, error) {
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
