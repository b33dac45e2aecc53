package view

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// Access holds the credentials and TLS configuration for querying a group.
type Access struct {
	Nodes     Login       // for nodes and proxies
	Sentinels Login       // for sentinels
	TLS       *tls.Config // nil: without TLS

	At map[string]Access // for the proxies that differ from the nodes, by address
}

// For returns the Access for the component at addr.
func (a Access) For(addr string) Access {
	if own, differs := a.At[addr]; differs {
		return own
	}
	return a
}

// Login is a user name and password. For an empty User, this package tries protocol.GroupUser and then the
// default user.
type Login struct{ User, Password string }

// ProxyAccess returns the credentials and TLS configuration with which a proxy connects to its group.
func ProxyAccess(cfg *conf.ProxyConfig) (a Access, err error) {
	a.Nodes.User, a.Nodes.Password = cfg.ComponentLogin(cfg.AuthUser, cfg.AuthPass)
	a.Sentinels.User, a.Sentinels.Password = cfg.ComponentLogin(cfg.SentinelUser, cfg.SentinelPass)
	if cfg.TLS.Outgoing || cfg.TLS.GroupCA != "" {
		a.TLS, err = netio.ClientTLS(&cfg.TLS)
	}
	return a, err
}

type accessKey struct{}

// WithAccess returns a context that makes this package's queries use the credentials and TLS
// configuration in a.
func WithAccess(ctx context.Context, a Access) context.Context {
	return context.WithValue(ctx, accessKey{}, a)
}

// WithPassword returns a context whose queries authenticate with password.
func WithPassword(ctx context.Context, password string) context.Context {
	return WithAccess(ctx, Access{Nodes: Login{Password: password}, Sentinels: Login{Password: password}})
}

func accessOf(ctx context.Context) Access {
	a, _ := ctx.Value(accessKey{}).(Access)
	return a
}

// Dial connects to a node or a proxy, within ctx's deadline, and logs in.
func Dial(ctx context.Context, addr string) (*client.Conn, error) {
	a := accessOf(ctx).For(addr)
	return a.dial(ctx, addr, a.Nodes, true)
}

// DialSentinel connects to a sentinel, within ctx's deadline, and logs in.
func DialSentinel(ctx context.Context, addr string) (*client.Conn, error) {
	a := accessOf(ctx)
	return a.dial(ctx, addr, a.Sentinels, false)
}

// dial connects, and authenticates if there is a password. It tolerates a component that requires none,
// because a group's nodes may have a password while its sentinels do not. check is as in client.Options.
func (a *Access) dial(ctx context.Context, addr string, as Login, check bool) (*client.Conn, error) {
	c, err := client.Dial(ctx, addr, client.Options{TLS: a.TLS, Check: check})
	if err != nil || as.Password == "" {
		return c, err
	}
	if _, err := c.LogIn(ctx, cmp.Or(as.User, protocol.GroupUser), as.Password); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// ask connects to the node or proxy at addr and calls the questions function with the connection.
// Connecting and the queries together time out after the constant Patience.
func ask(ctx context.Context, addr string, questions func(context.Context, *client.Conn) error) error {
	return askThrough(ctx, Dial, addr, questions, &Refused{Login: accessOf(ctx).For(addr).Nodes})
}

// askSentinel is like the function ask, but connects to a sentinel and uses the sentinels'
// credentials.
func askSentinel(ctx context.Context, addr string, questions func(context.Context, *client.Conn) error) error {
	return askThrough(ctx, DialSentinel, addr, questions, &Refused{Login: accessOf(ctx).Sentinels, Sentinels: true})
}

// askThrough connects to addr and calls the questions function. If authentication or authorization
// fails, it stores the address and the error reply in *refused and returns that error.
func askThrough(ctx context.Context, dial func(context.Context, string) (*client.Conn, error), addr string,
	questions func(context.Context, *client.Conn) error, refused *Refused) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	c, err := dial(ctx, addr)
	if err == nil {
		defer c.Close()
		err = questions(ctx, c)
	}
	if reply, _ := errors.AsType[resp.Error](err); IsRefusal(err) {
		refused.Addrs, refused.Reply = []string{addr}, reply
		return refused
	}
	return err
}

// IsRefusal reports whether err is a server's rejection of a login or of a user's request.
func IsRefusal(err error) bool {
	reply, _ := errors.AsType[resp.Error](err)
	code, _, _ := strings.Cut(string(reply), " ")
	return slices.Contains([]string{"NOAUTH", "WRONGPASS", "NOPERM"}, code)
}

// Refused is the error for components that reject a user's login or query.
type Refused struct {
	Login
	Sentinels bool // the components are sentinels, not nodes or proxies
	Addrs     []string
	Reply     resp.Error
}

// Error names the user, the components that rejected it, and the flags that select another user. All
// subcommands that query a group have these flags.
func (r *Refused) Error() string {
	who, verb := "the default user", "refuse"
	if r.User != "" && r.User != protocol.GroupUser { // the default user was tried last
		who = "user " + r.User
	}
	if len(r.Addrs) == 1 {
		verb = "refuses"
	}
	return fmt.Sprintf("%s %s %s (%s): %s", strings.Join(r.Addrs, ", "), verb, who, r.Reply, r.Advice())
}

// Advice says how to log in to the components.
func (r *Refused) Advice() string {
	if r.Sentinels {
		return "--sentinel-user and --sentinel-pass name a user with +@holdfast +info +sentinel|raft"
	}
	return "--auth-user and --auth-pass name a user with +@holdfast +info +ping"
}

// Unwrap returns the error reply with which the components rejected the user.
func (r *Refused) Unwrap() error { return r.Reply }

// Summarize returns the messages of the errors. Refused errors for the same user and reason are merged
// into one message that lists all their addresses.
func Summarize(all []error) (texts []string) {
	var refused []*Refused
	for _, err := range all {
		r, is := errors.AsType[*Refused](err)
		if !is {
			texts = append(texts, err.Error())
			continue
		}
		same := func(o *Refused) bool { return o.Login == r.Login && o.Sentinels == r.Sentinels && o.Reply == r.Reply }
		if i := slices.IndexFunc(refused, same); i >= 0 {
			refused[i].Addrs = append(refused[i].Addrs, r.Addrs...)
			continue
		}
		one := *r
		refused = append(refused, &one)
	}
	for _, r := range refused {
		texts = append(texts, r.Error())
	}
	return texts
}
