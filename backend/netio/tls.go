package netio

import (
	"crypto/tls"
	"log/slog"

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
// new connections. With tls-group-ca it presents a component's certificate, and requires one of the server.
func ClientTLS(t *conf.TLS) (*tls.Config, error) { return tlsconfig.Client(fixedTLS(*t)) }

// ClientTLSOf is like ClientTLS, but also applies changed directives, except tls-protocols, to new connections.
func ClientTLSOf(settings func() *conf.TLS) (*tls.Config, error) { return tlsconfig.Client(settings) }

// GroupTLS is a component's identity under tls-group-ca. Its methods may be called on nil, which stands for a
// component without that directive.
type GroupTLS = tlsconfig.Group

// NewGroupTLS loads tls-group-ca, or returns nil if it is not set. The Watch of a TLSInventory keeps it current.
// The values that settings returns must not be modified.
func NewGroupTLS(settings func() *conf.TLS, log *slog.Logger) (*GroupTLS, error) {
	return tlsconfig.NewGroup(settings, log)
}

// TLSInventory builds the TLS configurations of a component, and lists the certificates that they have loaded.
type TLSInventory = tlsconfig.Inventory

// fixedTLS returns a source of settings that never change.
func fixedTLS(t conf.TLS) func() *conf.TLS { return func() *conf.TLS { return &t } }
