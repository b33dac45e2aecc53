package serve

import (
	"errors"
	"fmt"
	"path/filepath"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// waitingFile says what a machine waits for. It exists until the machine has entered its group.
const waitingFile = "serve.waiting"

// ErrNoGroup means that a machine runs, but has not entered its group.
var ErrNoGroup = errors.New("this machine has no group yet")

func noteWaiting(dir, reason string) error {
	return conf.WriteAtomic(filepath.Join(dir, waitingFile), []byte(reason), 0o600)
}

// Waiting returns ErrNoGroup, with the reason, if a machine runs in dir and waits for its peers.
// Otherwise it returns nil.
func Waiting(dir string) error {
	reason, err := conf.ReadText(filepath.Join(dir, waitingFile))
	if err != nil || !supervise.Runs(dir) { // a supervisor that is killed leaves the file behind
		return nil
	}
	return fmt.Errorf("%w and is %s", ErrNoGroup, reason)
}
