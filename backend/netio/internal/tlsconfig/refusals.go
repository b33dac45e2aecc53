package tlsconfig

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/netio/resolver"
)

// Refused logs why the handshake with a client failed. link says that the port is for components.
func Refused(log *slog.Logger, conn net.Conn, link bool, err error) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	switch from, port := conn.RemoteAddr().String(), conn.LocalAddr().String(); {
	case !news(host+port, err):
	case link:
		log.Warn("Refused a connection to a port for the group's components: "+advised(err).Error(), "addr", from, "laddr", port)
	default:
		log.Info("Error accepting a client connection: "+err.Error(), "addr", from, "laddr", port)
	}
}

// ErrPlainClient means that a client has not started with a TLS handshake.
var ErrPlainClient = errors.New("the client does not use TLS")

// advised adds to the error of a handshake between components what the operator can do.
func advised(err error) error {
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	var advice string
	switch {
	case err == resolver.ErrPlain, err == ErrPlainClient:
		advice = "give every component tls-group-ca, and set tls-group-optional until all have it"
	case errors.Is(err, groupca.ErrNotComponent), strings.Contains(err.Error(), "didn't provide a certificate"):
		advice = "only components and tools that have the file of tls-group-ca take part in these links; applications connect to tls-port"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		advice = "the peer's certificate is from another CA: give all machines the same tls-group-ca file"
	case invalid.Reason == x509.Expired:
		advice = "compare the clocks of the two machines"
	case strings.HasPrefix(err.Error(), "remote error"):
		advice = "the peer refuses this component's certificate, and its log says why: compare the tls-group-ca files and the clocks"
	case err == io.EOF, errors.Is(err, syscall.ECONNRESET), errors.Is(err, context.DeadlineExceeded):
		advice = "if the peer is running, check that it is a Holdfast component with tls-group-ca"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// logged holds the failures that were logged in the current minute, because peers retry many times a second.
var logged struct {
	sync.Mutex
	since time.Time
	keys  map[string]bool
}

const maxLogged = 256 // failures in a minute

var numbers = regexp.MustCompile(`[0-9]+`) // times and ports, which would make each error a new one

// news reports whether a failure with a peer should be logged.
func news(peer string, err error) bool {
	key := peer + numbers.ReplaceAllString(err.Error(), "")
	logged.Lock()
	defer logged.Unlock()
	if time.Since(logged.since) > time.Minute {
		logged.since, logged.keys = time.Now(), map[string]bool{}
	}
	if logged.keys[key] || len(logged.keys) >= maxLogged {
		return false
	}
	logged.keys[key] = true
	return true
}
