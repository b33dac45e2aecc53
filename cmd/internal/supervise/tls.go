package supervise

import (
	"fmt"
	"net"
	"strconv"

	"holdfast/conf"
)

// DescribeTLS returns the lines to append to a "ready" line if the proxy at host has a TLS port with the group's CA.
func DescribeTLS(host string, proxy *conf.Common) (text string) {
	t := &proxy.TLS
	if t.GroupCA == "" || t.Port == 0 {
		return ""
	}
	text = "\nTLS endpoint at " + net.JoinHostPort(host, strconv.Itoa(t.Port))
	if proxy.Port != 0 {
		text += fmt.Sprintf("; port %d takes clients without TLS", proxy.Port)
	}
	if t.CertFile != "" {
		return text
	}
	text += fmt.Sprintf("\n  holdfast ca cert %q > ca.crt", t.GroupCA)
	connect := fmt.Sprintf("\n  redis-cli -h %s -p %d --tls --cacert ca.crt", host, t.Port)
	if t.AuthClients == "yes" {
		text += fmt.Sprintf("\n  holdfast ca issue %q app", t.GroupCA)
		connect += " --cert app.crt --key app.key"
	}
	if len(proxy.Passwords) > 0 {
		connect += " --askpass"
	}
	return text + connect
}
