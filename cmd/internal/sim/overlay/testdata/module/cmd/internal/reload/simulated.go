package reload

import "log/slog"

// Listen delivers no requests: the simulated kernel has neither signals nor Unix sockets.
func Listen(*slog.Logger) (requests <-chan Request, stop func()) {
	none := make(chan Request)
	return none, func() { close(none) }
}
