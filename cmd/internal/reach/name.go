package reach

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// name is what the user has typed about a server. An empty field was not given.
type name struct {
	host, port, user, password, db string
	tls                            string // "yes" or "no"
	query                          string // the options of a URI, which no tool knows
}

var (
	schemeTLS = map[string]string{"redis": "no", "valkey": "no", "rediss": "yes", "valkeys": "yes"}
	// errURI does not quote the URI, which may hold a password.
	errURI = errors.New("invalid URI: expected redis://user:password@host:port/db, with percent-escapes in the password and brackets around an IPv6 address")
)

// parse reads HOST, HOST:PORT, an IPv6 address with or without brackets, or a URI.
func parse(text string) (n name, err error) {
	if strings.Contains(text, "://") || strings.Contains(text, "@") {
		return parseURI(text)
	}
	if n.host, n.port, err = net.SplitHostPort(text); err != nil {
		n.host = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	}
	if !n.valid() {
		return n, fmt.Errorf("%q is not an address: expected HOST, HOST:PORT, [IPv6]:PORT or redis://HOST:PORT", text)
	}
	return n, nil
}

// parseURI reads redis://[[user:]password@][host][:port][/db].
func parseURI(text string) (name, error) {
	u, err := url.Parse(text)
	switch {
	case err == nil && schemeTLS[u.Scheme] == "":
		return name{}, errors.New("the URI must begin with redis:// or rediss://")
	case err != nil, u.Opaque != "", strings.Contains(u.Path+u.RawQuery+u.Fragment, "@"):
		return name{}, errURI
	}
	n := name{host: u.Hostname(), port: u.Port(), db: strings.Trim(u.Path, "/"), tls: schemeTLS[u.Scheme], query: u.RawQuery + u.Fragment}
	n.password = u.User.Username()
	if password, both := u.User.Password(); both {
		n.user, n.password = n.password, password
	}
	if _, err := strconv.Atoi(cmp.Or(n.db, "0")); err != nil {
		return n, fmt.Errorf("the URI's database %q is not a number", n.db)
	}
	if !n.valid() {
		return n, errURI
	}
	return n, nil
}

func (n name) valid() bool {
	_, notIP := netip.ParseAddr(n.host)
	_, notPort := net.LookupPort("tcp", n.port)
	return notPort == nil && (notIP == nil || !strings.ContainsAny(n.host, ":,/[] ") && !strings.HasPrefix(n.host, "-"))
}

// fill completes n from a source of lower precedence, and returns the fields in which the two disagree.
func (n *name) fill(from name) (conflicts []string) {
	take := func(what string, to *string, value string) {
		if *to = cmp.Or(*to, value); value != "" && *to != value {
			conflicts = append(conflicts, what)
		}
	}
	take("host", &n.host, from.host)
	take("port", &n.port, from.port)
	take("user", &n.user, from.user)
	take("password", &n.password, from.password)
	take("database", &n.db, from.db)
	take("use of TLS", &n.tls, from.tls)
	n.query += from.query
	return conflicts
}

// merge returns all that the addresses and the flags say about one server.
func (f *Flags) merge(args []string) (all name, _ error) {
	var conflicts []string
	for _, text := range slices.Concat(args, []string{f.uri, f.host}) {
		n, err := parse(text)
		if err != nil {
			return all, err
		}
		conflicts = append(conflicts, all.fill(n)...)
	}
	flags := name{user: f.user, password: f.password}
	if f.set.Changed("port") {
		if flags.port = strconv.Itoa(f.Port); !flags.valid() {
			return all, fmt.Errorf("--port %d is not between 0 and 65535", f.Port)
		}
	}
	if f.set.Changed("db") {
		flags.db = strconv.Itoa(f.db)
	}
	if f.tls {
		all.tls = "yes" // as in redis-cli, also with redis://
	} else if f.set.Changed("tls") {
		flags.tls = "no"
	}
	if all.password != "" && f.password == "" && f.passwordFile != "" {
		conflicts = append(conflicts, "password")
	}
	conflicts = append(conflicts, all.fill(flags)...)
	if f.groupCA != "" {
		all.tls = cmp.Or(all.tls, "yes")
	}
	return all, f.report(conflicts, all.query)
}

// report warns of what the tool leaves unused. It returns an error instead if the wrong data could be overwritten.
func (f *Flags) report(conflicts []string, query string) error {
	for _, what := range conflicts {
		if f.Risk == Overwrites && (what == "host" || what == "port" || what == "database") {
			return fmt.Errorf("the %s is given twice, with different values: leave out one of them", what)
		}
		warn("the %s is given twice, with different values; that of the URI or address counts", what)
	}
	if f.Risk == Overwrites && strings.Contains(query, "db=") {
		return errors.New("the URI's options are not understood: name the database as in redis://HOST:PORT/2")
	} else if query != "" {
		warn("the options at the end of the URI have no effect")
	}
	return nil
}
