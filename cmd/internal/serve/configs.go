package serve

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// configs holds the configuration of the three components, as they will load it.
type configs struct {
	node     *conf.NodeConfig
	sentinel *conf.SentinelConfig
	proxy    *conf.ProxyConfig
	access   view.Access // the proxy's credentials, with which the supervisor queries the group
	logins   supervise.Logins
	metrics  string   // the address of the machine's metrics, or ""
	warnings []string // what the components will log about their settings
}

var errNoPassword = errors.New("without a password, holdfast serve listens only on loopback addresses: " +
	"give every machine the same --password-file or HOLDFAST_PASSWORD, or open all ports to the network with --protected-mode no")

// checkPasswordMarks refuses settings that have lost the password with which the machine has run.
func (c *configs) checkPasswordMarks() error {
	return cmp.Or(conf.PasswordMarkOf(c.node).Check(), conf.PasswordMarkOf(c.sentinel).Check())
}

// checkExposure refuses a component that other machines could reach without a password, unless the user
// has turned protected mode off.
func (c *configs) checkExposure() error {
	if !c.node.ProtectedMode {
		return nil
	}
	exposed := func(b conf.BindAddr) bool { return !isLoopback(b.Host) }
	for _, common := range []*conf.Common{&c.node.Common, &c.sentinel.Common, &c.proxy.Common} {
		if len(common.Passwords) == 0 && slices.ContainsFunc(common.BindAddrs(), exposed) {
			return errNoPassword
		}
	}
	if len(c.proxy.Passwords) == 0 && c.proxy.FloatingAddress != "" {
		return fmt.Errorf("%s: %w", floatingKey, errNoPassword)
	}
	if len(c.sentinel.Passwords) == 0 && !isLoopback(hostOf(c.sentinel.Raft.Listen)) {
		return errNoPassword
	}
	return nil
}

// listeners returns the TCP addresses on which the components must be able to listen. They may themselves
// hold the ports in own, so those are replaced by 0, which leaves only the host to check.
func (c *configs) listeners(own ...string) (all supervise.Listeners) {
	add := func(owner string, addrs []string, more ...string) {
		for _, addr := range without(append(addrs, more...), "") {
			if host, port, _ := net.SplitHostPort(addr); slices.Contains(own, port) {
				addr = net.JoinHostPort(host, "0")
			}
			all = append(all, supervise.Listener{Owner: "the " + owner, Addr: addr,
				Advice: "choose another port or --address, or move the ports of all machines with --port-offset"})
		}
	}
	add("sentinel", listenAddrs(&c.sentinel.Common), c.sentinel.Admin, c.sentinel.Raft.Listen)
	add("node", listenAddrs(&c.node.Common, c.node.EffectiveControlPort()), c.node.Admin)
	add("proxy", listenAddrs(&c.proxy.Common), c.proxy.Admin)
	add("server of the metrics", nil, c.metrics)
	return all
}

// listenAddrs combines a component's mandatory bind addresses with its client ports and further ports.
func listenAddrs(c *conf.Common, ports ...int) (addrs []string) {
	for _, port := range append([]int{c.Port, c.TLS.Port}, ports...) {
		for _, b := range c.BindAddrs() {
			if port != 0 && !b.Optional {
				addrs = append(addrs, b.Join(port))
			}
		}
	}
	return addrs
}

// ports returns the ports of all listeners, and more, without duplicates.
func (c *configs) ports(more ...string) []string {
	all := slices.Clone(more)
	for _, l := range c.listeners() {
		_, port, _ := net.SplitHostPort(l.Addr)
		all = append(all, port)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// checkFiles returns an error if a component could not open its log or its ACL file.
func (c *configs) checkFiles() error {
	const appendTo = os.O_WRONLY | os.O_APPEND
	for _, f := range []struct {
		kind      conf.Part
		key, name string
		flag      int
	}{
		{conf.Node, "aclfile", below(c.node.Dir, c.node.ACLFile), os.O_RDONLY},
		{conf.Sentinel, "aclfile", below(c.sentinel.Dir, c.sentinel.ACLFile), os.O_RDONLY},
		{conf.Node, "logfile", c.node.LogFile, appendTo},
		{conf.Sentinel, "logfile", c.sentinel.LogFile, appendTo},
		{conf.Proxy, "logfile", c.proxy.LogFile, appendTo},
	} {
		err := tryOpen(f.name, f.flag)
		if f.flag == appendTo && errors.Is(err, os.ErrNotExist) {
			err = mayCreateIn(filepath.Dir(f.name), filepath.Dir(c.node.Dir))
		}
		if err != nil && !conf.Unwritable(err) { // a component starts without its log on such a disk
			return fmt.Errorf("the %s cannot open its %s: %w", f.kind, f.key, err)
		}
	}
	return nil
}

// below resolves a relative file name against dir.
func below(dir, name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

// tryOpen opens and closes a file, if it has a name.
func tryOpen(name string, flag int) error {
	if name == "" {
		return nil
	}
	if info, err := os.Stat(name); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		return nil // opening a pipe may block, and closing it may end its reader
	}
	f, err := os.OpenFile(name, flag, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

// checkCertificates returns an error if a component could not open its TLS port.
func (c *configs) checkCertificates() error {
	for _, t := range []*conf.TLS{&c.node.TLS, &c.sentinel.TLS, &c.proxy.TLS} {
		if t.Port == 0 {
			continue
		}
		if _, err := netio.ServerTLS(t); err != nil {
			return err
		}
	}
	return nil
}
