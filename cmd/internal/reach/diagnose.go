package reach

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/resolver"
)

// probeTime is the time limit for each look-up or connection that precedes or follows a tool's own.
const probeTime = time.Second

// symptom matches the errors that a mistake about TLS can cause. It goes by the text, because the tools reword
// their errors as redis-cli does.
var symptom = regexp.MustCompile(`(?i)EOF|reset by peer|broken pipe|closed the connection|protocol|tls|x509|certificate`)

// silence matches a wait that was given up. Redis does not answer a handshake at its plain port.
var silence = regexp.MustCompile(`timed out|timeout|deadline|canceled`)

var errNotTLS = errors.New("does not use TLS: leave out the TLS flags, or name the TLS port")

// advice says what to do about the errors of a connection with TLS.
var advice = []struct{ symptom, text string }{
	{"unknown authority", "has a certificate from an unknown CA: name that CA with --cacert or --tls-group-ca"},
	{"remote error", "requires a client certificate that it trusts: give --cert and --key, or --tls-group-ca at a node or sentinel of a group with a CA"},
}

// Explain adds the advice of Diagnose to an error that a mistake about TLS may have caused.
func (s Server) Explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	warnOfDenial(s.denied)
	if errors.Is(err, errNotTLS) || !symptom.MatchString(err.Error()) && (s.TLS == nil || !silence.MatchString(err.Error())) {
		return err
	}
	if cause := s.Diagnose(context.WithoutCancel(ctx)); cause != nil {
		return fmt.Errorf("%w; %w", err, cause)
	}
	return err
}

// Diagnose connects without logging in, and returns an error with advice if client and server disagree about TLS.
// It leaves all other failures to the tool.
func (s Server) Diagnose(ctx context.Context) error {
	err := tryQuit(ctx, s.Addr, s.TLS)
	switch {
	case s.TLS != nil && errors.Is(err, context.DeadlineExceeded) && tryQuit(ctx, s.Addr, nil) == nil,
		errors.Is(err, resolver.ErrPlain), errors.As(err, new(tls.RecordHeaderError)):
		return fmt.Errorf("%s %w", s.Addr, errNotTLS)
	case err == nil || !symptom.MatchString(err.Error()):
	case s.TLS != nil:
		for _, a := range advice {
			if strings.Contains(err.Error(), a.symptom) {
				return errors.New(s.Addr + " " + a.text)
			}
		}
	case speaksTLS(ctx, s.Addr):
		return errors.New(s.Addr + " expects TLS: use --tls or rediss://, with --cacert for a private CA; " +
			"at a node or sentinel of a group with a CA, use --tls-group-ca")
	}
	return nil
}

// tryQuit sends QUIT, which needs neither a password nor a master.
func tryQuit(ctx context.Context, addr string, cfg *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	conn, err := client.Dial(ctx, addr, client.Options{TLS: cfg, Check: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err = conn.Do(ctx, "QUIT"); err != nil && cfg != nil && conn.Broken() != nil && !silence.MatchString(err.Error()) {
		return fmt.Errorf("remote error: %w", err) // in TLS 1.3 a certificate is refused after the handshake, and a reset may overtake the alert
	}
	return err
}

// speaksTLS reports whether the server at addr answers a handshake with a certificate or an alert.
func speaksTLS(ctx context.Context, addr string) bool {
	shown := errors.New("the server has shown a certificate")
	err := tryQuit(ctx, addr, &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error { return shown }})
	return errors.Is(err, shown) || strings.Contains(fmt.Sprint(err), "remote error")
}

func listens(ctx context.Context, addr string) bool {
	conn, err := (&net.Dialer{Timeout: probeTime}).DialContext(ctx, "tcp", addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
