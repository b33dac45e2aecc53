package serve

import (
	"fmt"
	"net"
	"slices"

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
