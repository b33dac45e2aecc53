package netio

import (
	"crypto/tls"

	"holdfast/backend/netio/internal/tlsconfig"
	"holdfast/conf"
)

// ServerTLS returns a listener's configuration for the tls-* directives. It fails if the files cannot be read or
// the certificate does not match the key. Renewed files apply to new connections.
func ServerTLS(t *conf.TLS) (*tls.Config, error) { return tlsconfig.Server(fixedTLS(*t)) }

// ServerTLSOf is like ServerTLS, but also applies changed directives to new connections. The values that settings
// returns must not be modified.
func ServerTLSOf(settings func() *conf.TLS) (*tls.Config, error) { return tlsconfig.Server(settings) }

// ClientTLS returns the configuration for outgoing connections. Like Redis, it verifies the peer's certificate
// chain but not its host name, because replicas and sentinels know each other by address. Renewed files apply to
// new connections.
func ClientTLS(t *conf.TLS) (*tls.Config, error) { return tlsconfig.Client(fixedTLS(*t)) }

// ClientTLSOf is like ClientTLS, but also applies changed directives, except tls-protocols, to new connections.
func ClientTLSOf(settings func() *conf.TLS) (*tls.Config, error) { return tlsconfig.Client(settings) }

// fixedTLS returns a source of settings that never change.
func fixedTLS(t conf.TLS) func() *conf.TLS { return func() *conf.TLS { return &t } }
