package netio

import (
	"encoding/asn1"
	"fmt"
	"strings"

	"holdfast/backend/groupca"
)

var commonName = asn1.ObjectIdentifier{2, 5, 4, 3}

// CertificateUser returns the common name in the client's certificate, for tls-auth-clients-user. It returns "" if
// no certificate was verified, and for that of a component.
//
// Libraries disagree on which of several common names counts, so a CA may have checked another one than Go would
// choose. They are joined with spaces instead, which no user's name contains.
func (c *Conn) CertificateUser() string {
	if c.tls == nil {
		return ""
	}
	chains := c.tls.ConnectionState().VerifiedChains
	if len(chains) == 0 || groupca.IsComponent(chains[0][0]) {
		return ""
	}
	var names []string
	for _, attribute := range chains[0][0].Subject.Names {
		if attribute.Type.Equal(commonName) {
			names = append(names, fmt.Sprint(attribute.Value))
		}
	}
	return strings.Join(names, " ")
}
