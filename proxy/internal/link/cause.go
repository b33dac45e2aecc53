package link

import (
	"errors"
	"syscall"
)

// Cause tells why a connection to a node has ended. It decides what the node may have done with the requests in flight.
type Cause uint8

const (
	Dropped      Cause = iota // the proxy gave the connection up, for example because the master has changed
	Closed                    // the node closed or reset the connection, so it may have crashed
	TimedOut                  // the node's host stopped acknowledging, which indicates a partition rather than a crash
	NotExecuted               // the node has executed none of the unanswered requests, for example because it refused them
	Reconfigured              // like NotExecuted, but by the proxy's choice: the next connection needs other settings
)

// CauseOf classifies the error with which a socket was closed. err may be nil.
func CauseOf(err error) Cause {
	if errors.Is(err, syscall.ETIMEDOUT) {
		return TimedOut
	}
	return Closed
}

// MayHaveExecuted reports whether the node may have executed requests that it has not answered.
func (c Cause) MayHaveExecuted() bool { return c != NotExecuted && c != Reconfigured }
