package conf

import (
	"slices"
	"strings"
)

// TLSNaming returns the tls-* directives, with the hosts that the component announces or binds added to
// tls-group-names.
func (c *Common) TLSNaming(announced ...string) *TLS {
	t := c.TLS
	names := slices.Concat(t.GroupNames, announced)
	for _, b := range c.BindAddrs() {
		names = append(names, b.Host)
	}
	t.GroupNames = slices.DeleteFunc(names, func(name string) bool { return name == "0.0.0.0" || name == "::" || !isCertificateName(name) })
	return &t
}

func isCertificateName(name string) bool { return IsHost(strings.TrimPrefix(name, "*.")) }

// TLSAwaitsRestart reports whether a reload leaves the directive name alone, because tls-group-ca is among the changed
// ones. The other tls-* directives wait for the same restart: to remove tls-group-optional together with the CA must
// not make the running component strict.
func TLSAwaitsRestart(name string, changed []string) bool {
	return strings.HasPrefix(name, "tls-") && slices.Contains(changed, "tls-group-ca")
}

// relaxAuthClients gives tls-auth-clients its default for a tls-port with the issued certificate, at which applications
// need only the CA's certificate.
func (c *Common) relaxAuthClients(s *allSources) {
	if c.TLS.GroupCA != "" && c.TLS.CertFile == "" && s.find(Lookup(s.part, "tls-auth-clients"), "") == nil {
		c.TLS.AuthClients = "optional"
	}
}

// groupTLS validates the tls-group-* directives.
func (v validator) groupTLS(c *Common) {
	t := &c.TLS
	for _, name := range t.GroupNames {
		if !isCertificateName(name) {
			v.fault("tls-group-names", "%q must be an IP address or a host name, without brackets or port", name)
		}
	}
	switch {
	case t.GroupCA == "":
		for _, name := range []string{"tls-group-optional", "tls-group-names", "tls-group-lifetime"} {
			if v.find(Lookup(v.part, name), "") != nil && (name != "tls-group-optional" || t.GroupOptional) {
				v.warnings = append(v.warnings, Warning{Place: v.at(name, ""), Why: name + " has no effect without tls-group-ca"})
			}
		}
	case t.Outgoing:
		v.fault("tls-replication", "cannot be combined with tls-group-ca, which already secures all links between components: remove one of them")
	case v.part != Proxy && c.Port == 0 && t.Port != 0:
		v.fault("port", "cannot be 0 with tls-group-ca: the other components connect there, with TLS")
	}
}
