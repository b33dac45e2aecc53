package member

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Proof proves that the data in a node's dir is complete, so that the node may keep its
// incarnation when it starts again. An incarnation names the data that a node has confirmed: as
// long as the node goes by that name, the group counts on it to hold every write that it has
// confirmed. The file of a proof is dir/incarnation.
type Proof struct {
	Incarnation string `json:"incarnation"`
	By          string `json:"by"` // ByEnd or ByLog
	ReplID      string `json:"replid"`
	Epoch       uint64 `json:"data_epoch"`
	Offset      uint64 `json:"offset"`
	Runs        string `json:"runs,omitempty"` // run ids of the last processes under this incarnation (AddRun)
	Mark               // only in the file
}

// maxRuns bounds Proof.Runs. A master that restarts more often before the next choice no longer
// counts as the old master.
const maxRuns = 32

// AddRun appends a run id to a list that is separated by commas, and drops the oldest of a full list.
func AddRun(runs, runID string) string {
	if strings.Count(runs, ",")+1 >= maxRuns {
		_, runs, _ = strings.Cut(runs, ",")
	}
	return strings.TrimPrefix(runs+","+runID, ",")
}

// ProofFile is the name of the file in a node's dir.
const ProofFile = "incarnation"

// The kinds of proof.
const (
	ByEnd = "a clean end"        // the node has saved everything and ended
	ByLog = "appendfsync always" // the node confirms nothing that is not on disk
)

// incarnationLen is the length of an incarnation: 40 hex digits.
const incarnationLen = 40

// ReadProof reads dir/incarnation. It refuses a proof that was written in another directory.
// The Mark of the file shows that, as it does for the lasting id. Builds before that wrote
// proofs without a mark. Such a proof counts only if there is no lasting id either, which shows
// that the last build to run here was one of these.
func ReadProof(dir string) (*Proof, error) {
	p := new(Proof)
	own, err := Read(filepath.Join(dir, ProofFile), p)
	if err != nil {
		return nil, err
	}
	_, id := ReadID(dir)
	switch {
	case len(p.Incarnation) != incarnationLen:
		return nil, errors.New("the file has no incarnation")
	case errors.Is(id, ErrCopied):
		return nil, id
	case p.Mark == Mark{} && errors.Is(id, ErrNoID):
		return p, nil
	case p.Mark != own:
		return nil, errors.New("the file was copied here, or another build wrote it")
	case !own.Proves():
		return nil, errors.New("this file system keeps no birth times, by which a copy could be told")
	}
	return p, nil
}

// Write stores the proof in dir, durably.
func (p *Proof) Write(dir string) error {
	err := Write(filepath.Join(dir, ProofFile), func(m Mark) any {
		marked := *p
		marked.Mark = m
		return marked
	})
	if err != nil {
		return fmt.Errorf("cannot store what proves this node's data: %w", err)
	}
	return nil
}

// RemoveProof removes dir/incarnation, durably.
func RemoveProof(dir string) error {
	err := os.Remove(filepath.Join(dir, ProofFile))
	if err == nil {
		err = SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("cannot take back what proves this node's data: %w", err)
	}
	return nil
}

// SyncDir makes durable what was created, renamed or removed in a directory.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
