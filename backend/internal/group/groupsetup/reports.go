package groupsetup

import (
	"slices"
	"sync"

	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/internal/repl"
)

// reports parses each report of a replica's files once. It is safe for concurrent use, so that the work can be done before
// the engine lock is acquired.
type reports struct {
	mu     sync.Mutex
	parsed []report
}

type report struct {
	text    string
	listing listing.Listing
}

// of returns the report of each replica, and forgets all others.
func (r *reports) of(replicas []repl.ReplicaInfo) []report {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]report, len(replicas))
	for i, replica := range replicas {
		if at := slices.IndexFunc(r.parsed, func(old report) bool { return old.text == replica.Files }); at >= 0 {
			all[i] = report{replica.Files, r.parsed[at].listing}
		} else {
			all[i] = report{replica.Files, listing.Parse(replica.Files)}
		}
	}
	r.parsed = all
	return all
}
