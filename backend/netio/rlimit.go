package netio

import (
	"fmt"
	"log/slog"

	"golang.org/x/sys/unix"
)

// reserve is the number of descriptors set aside for files, listeners, raft and the event loops.
const reserve = 128

// FitFileLimit raises the open-file limit to cover the clients, the other connections and a reserve, so that
// clients cannot use up the descriptors. If the hard limit is too low, it logs Redis's warnings
// (adjustOpenFilesLimit) and returns the reduced maxclients. It fails if no client fits.
func FitFileLimit(clients, others int, log *slog.Logger) (fit int, err error) {
	var lim unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &lim); err != nil {
		return 0, fmt.Errorf("cannot read the limit of open files: %w", err)
	}
	want := uint64(clients + others + reserve)
	if lim.Cur >= want {
		return clients, nil
	}
	was := lim.Cur
	lim.Cur = min(want, lim.Max)
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &lim); err != nil {
		log.Warn(fmt.Sprintf("Server can't set maximum open files to %d because of OS error: %v.", lim.Cur, err))
		lim.Cur = was
	}
	if lim.Cur >= want {
		return clients, nil
	}
	fit = clientsWithin(lim.Cur, clients, others)
	if fit < 1 {
		return 0, fmt.Errorf("Your current 'ulimit -n' of %d is not enough for the server to start. Please increase your open file limit to at least %d. Exiting.", lim.Cur, want)
	}
	log.Warn(fmt.Sprintf("You requested maxclients of %d requiring at least %d max file descriptors.", clients, want))
	log.Warn(fmt.Sprintf("Current maximum open files is %d. maxclients has been reduced to %d to compensate for low ulimit. If you need higher maxclients increase 'ulimit -n'.", lim.Cur, fit))
	return fit, nil
}

// clientsWithin returns how many of the requested clients fit within an open-file limit. others is the
// number of descriptors wanted for non-client connections. If descriptors are short, that allowance is
// cut first, but not below half of the available descriptors.
func clientsWithin(limit uint64, clients, others int) int {
	room := int(limit) - reserve
	return min(clients, max(room-others, room/2))
}
