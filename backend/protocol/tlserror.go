package protocol

import (
	"errors"
	"io"
	"net"
)

// TLSError marks the error of a TLS handshake, whose causes have no common type.
type TLSError struct{ Err error }

// Error returns the text of the cause.
func (e TLSError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e TLSError) Unwrap() error { return e.Err }

// IsTLSRejection reports whether TLS failed for another reason than the network, which shows that the other side runs.
func IsTLSRejection(err error) bool {
	if cause, is := errors.AsType[net.Error](err); is {
		op, _ := errors.AsType[*net.OpError](cause)
		return op != nil && op.Op == "remote error" // an alert, which in TLS 1.3 can follow the handshake
	}
	return errors.As(err, new(TLSError)) && !errors.Is(err, io.EOF)
}
