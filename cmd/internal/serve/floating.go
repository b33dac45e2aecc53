package serve

import (
	"fmt"
	"net"
	"slices"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// MachineEnv is the environment variable in which a proxy gets the raft ID of its machine.
const MachineEnv = "HOLDFAST_MACHINE"

// The proxy's directives that also concern the supervisor.
const (
	floatingKey = "floating-address"
	hookKey     = "floating-address-hook"
)

func (o *options) floating() net.IP { return net.ParseIP(o.settings.Value(conf.Proxy, floatingKey)) }

// checkFloating refuses the floating address as the host of a machine.
func (o *options) checkFloating() error {
	floating := o.floating()
	for _, host := range slices.Concat(o.peers, o.join, []string{o.address}) {
		if floating.IsGlobalUnicast() && floating.Equal(net.ParseIP(host)) {
			return fmt.Errorf("%s %s is also in peers, join or address: name each machine by its own address, and let an unused one float", floatingKey, host)
		}
	}
	return nil
}

// changedFloating returns the directive that a reload cannot change, or "". It can add the floating address, but to
// give one up, its clients need a planned stop.
func (p plan) changedFloating(running plan) string {
	switch {
	case running.floating() == nil:
	case !p.floating().Equal(running.floating()):
		return floatingKey
	case p.settings.Value(conf.Proxy, hookKey) != running.settings.Value(conf.Proxy, hookKey):
		return hookKey
	}
	return ""
}

// withFloatingOf returns p with the floating address and the hook of running.
func (p plan) withFloatingOf(running plan) plan {
	floats := func(s supervise.Setting) bool { return s.Key == floatingKey || s.Key == hookKey }
	o := *p.options
	o.settings = slices.DeleteFunc(slices.Clone(o.settings), floats)
	for _, s := range running.settings {
		if floats(s) {
			o.settings = append(o.settings, s)
		}
	}
	p.options = &o
	return p
}

// hasScripts reports whether the sentinel of the machine in dir runs programs of the operator.
func hasScripts(dir string) bool {
	cfg, err := conf.Preview[conf.SentinelConfig](File(dir, conf.Sentinel))
	return err == nil && slices.ContainsFunc(cfg.Monitors, func(m conf.Monitor) bool { return m.NotificationScript != "" || m.ClientReconfigScript != "" })
}
