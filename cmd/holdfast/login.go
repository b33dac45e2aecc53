package main

import (
	"cmp"
	"errors"
	"os"

	"github.com/spf13/pflag"

	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// loginFlags are the credentials of commands that query a whole group: -a as in redis-cli, and flags named
// after the directives with which a proxy logs in to nodes and sentinels.
type loginFlags struct {
	password                   passwordFlags
	authUser, authPass         string
	sentinelUser, sentinelPass string
}

func (l *loginFlags) register(f *pflag.FlagSet) {
	l.password.register(f, "password of the nodes, sentinels and proxies")
	f.StringVar(&l.authUser, "auth-user", "", "ACL user for logging in to the nodes and proxies; default: the default user")
	f.StringVar(&l.authPass, "auth-pass", "", "password for logging in to the nodes and proxies; default: HOLDFAST_AUTH_PASS, or that of --password")
	f.StringVar(&l.sentinelUser, "sentinel-user", "", "ACL user for logging in to the sentinels; default: the default user")
	f.StringVar(&l.sentinelPass, "sentinel-pass", "", "password for logging in to the sentinels; default: HOLDFAST_SENTINEL_PASS, or that of --password")
}

// access returns the credentials for nodes and sentinels. Flags override the proxy's configuration file.
func (l *loginFlags) access(file view.Access) (view.Access, error) {
	password, err := l.password.read()
	if err != nil {
		return file, err
	}
	if l.password == (passwordFlags{}) {
		l.authPass = cmp.Or(l.authPass, os.Getenv(conf.Variable("auth-pass")))
		l.sentinelPass = cmp.Or(l.sentinelPass, os.Getenv(conf.Variable("sentinel-pass")))
	}
	a := file
	if password != "" {
		a.Nodes = view.Login{Password: password}
	}
	if l.authUser+l.authPass != "" {
		a.Nodes = loginOver(l.authUser, cmp.Or(l.authPass, password), file.Nodes)
	}
	if l.sentinelUser+l.sentinelPass != "" || file.Sentinels.Password == "" {
		a.Sentinels = loginOver(l.sentinelUser, cmp.Or(l.sentinelPass, password), file.Sentinels)
	}
	switch {
	case l.authUser != "" && a.Nodes.Password == "":
		return a, errors.New("--auth-user needs a password: --auth-pass, --password or the environment variable REDISCLI_AUTH")
	case l.sentinelUser != "" && a.Sentinels.Password == "":
		return a, errors.New("--sentinel-user needs a password: --sentinel-pass, --password or the environment variable REDISCLI_AUTH")
	}
	return a, nil
}

// loginOver returns a login with the given user and password. Where either is empty, it uses the value
// from the configuration file.
func loginOver(user, password string, file view.Login) view.Login {
	return view.Login{User: cmp.Or(user, file.User), Password: cmp.Or(password, file.Password)}
}
