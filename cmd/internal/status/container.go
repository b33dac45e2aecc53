package status

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// errInContainer replaces the advice to run `holdfast up`, which would start a second group inside the container.
var errInContainer = errors.New("this container does not describe a whole group: run `holdfast status` in a proxy's container, " +
	"or name the sentinels with --sentinel HOST:26379,HOST:26379,HOST:26379 and the group with --group")

// firstProcess returns the command line of process 1, which in a container is the container's command.
func firstProcess() []string {
	b, _ := os.ReadFile("/proc/1/cmdline") // if it is unreadable, this is not a container of Holdfast
	return strings.Split(strings.TrimSuffix(string(b), "\x00"), "\x00")
}

// Container describes the group of the proxy in whose container a tool runs.
type Container struct {
	Group     string
	Sentinels []string
	Access    view.Access

	Proxy       string // the address of the container's own proxy
	ProxyAccess view.Access
}

// OwnContainer returns the group of this container's proxy. Outside the container of a component, it returns notFound.
func OwnContainer(notFound error) (*Container, error) {
	t, err := new(Options).locateInContainer(firstProcess(), notFound)
	switch {
	case errors.Is(err, errInContainer):
		return nil, errors.New("this container does not describe a whole group: run the command in a proxy's container")
	case err != nil:
		return nil, err
	case len(t.state.Sentinels) == 0 || t.ownProxy == "":
		return nil, errors.New("the proxy of this container has no sentinels, or no TCP port")
	}
	return &Container{Group: t.group, Sentinels: up.Addrs(t.state.Sentinels), Access: t.access, Proxy: t.ownProxy, ProxyAccess: t.proxyAccess}, nil
}

// locateInContainer takes the group from the container's command, which an init process may precede. It
// returns notFound unless that command runs a single component, or `holdfast status` itself.
func (o *Options) locateInContainer(command []string, notFound error) (target, error) {
	i := slices.IndexFunc(command, func(word string) bool { return filepath.Base(word) == "holdfast" })
	if i < 0 || i+1 == len(command) {
		return target{}, notFound
	}
	switch command[i+1] {
	case "proxy":
		if file, flags := conf.SplitFlags(command[i+2:]); file != conf.Stdin {
			return o.readProxy(file, flags)
		}
		return target{}, errInContainer
	case "node", "sentinel", "status":
		return target{}, errInContainer
	}
	return target{}, notFound
}
