package conf

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"strings"
)

// The variables in which compose.yaml tells a proxy what a container cannot see.
const (
	nameVariable      = "HOLDFAST_PROXY_NAME"
	publishedVariable = "HOLDFAST_PUBLISHED_AT"
)

// Container describes the container of a proxy. Both fields are empty if nobody has described it.
type Container struct {
	Name        string // unlike the address, it stays when the container is recreated
	PublishedAt string // the address of the host at which the proxy's port is published, and a colon
}

func containerInEnvironment() Container {
	return Container{
		Name:        os.Getenv(nameVariable),
		PublishedAt: os.Getenv(publishedVariable),
	}
}

// isPublic reports whether the port is published beyond loopback.
func (c Container) isPublic() bool {
	host := strings.Trim(strings.TrimSuffix(c.PublishedAt, ":"), "[]")
	addr, _ := netip.ParseAddr(host) // an invalid one is no loopback address
	return c.PublishedAt != "" && !addr.IsLoopback()
}

var isProxyName = regexp.MustCompile(`^[\w.-]{0,63}$`).MatchString

// container refuses an invalid name, and a proxy that is published to other hosts without a password.
func (v validator) container(c *ProxyConfig) {
	if !isProxyName(c.Container.Name) {
		v.problems.add(Place{File: "$" + nameVariable}, "", fmt.Errorf("%q is not a name: use up to 63 letters, digits, dots and hyphens", c.Container.Name))
	}
	hasPassword := len(c.Passwords) > 0 || c.PasswordFile != "" || c.RequirePass != ""
	if c.Container.isPublic() && !hasPassword {
		v.problems.add(Place{File: "$" + publishedVariable}, "", fmt.Errorf(
			"the endpoint is published at %s without a password: set %s, or unset HOLDFAST_ADDRESS to publish it only on loopback",
			strings.TrimSuffix(c.Container.PublishedAt, ":"), Variable("password")))
	}
}
