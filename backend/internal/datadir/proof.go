package datadir

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"holdfast/conf"
)

// Proof records that the data in a node's directory is complete, so that the node may keep its incarnation after a
// restart. As long as the incarnation stays the same, the group relies on the node to hold every write that it has
// acknowledged. The Proof is stored in dir/incarnation.
type Proof struct {
	Incarnation string `json:"incarnation"`
	By          string `json:"by"` // why the data is known to be complete: ByEnd or ByLog
	ReplID      string `json:"replid"`
	Epoch       uint64 `json:"data_epoch"`
	Offset      uint64 `json:"offset"`
	Runs        string `json:"runs,omitempty"` // comma-separated run IDs of the latest processes that ran with this copy of the data
	Mark               // file system metadata of the file that stores this struct, used to detect a copied file; set by Write
}

// maxRuns is the maximum number of run IDs (one per process start) that a node remembers for its data
// in Proof.Runs. If a master restarts more often than this before the sentinels next choose a master,
// they no longer recognize it as the old master.
const maxRuns = 32

// AddRun appends runID to the comma-separated list of run IDs. If the list already has maxRuns
// entries, the oldest is dropped.
func AddRun(runs, runID string) string {
	if strings.Count(runs, ",")+1 >= maxRuns {
		_, runs, _ = strings.Cut(runs, ",")
	}
	return strings.TrimPrefix(runs+","+runID, ",")
}

// ProofFile is the name of the file in a node's data directory that certifies that the data there
// includes every write that the node has acknowledged (see Proof).
const ProofFile = "incarnation"

// The values of Proof.By: the reasons why a node's files are known to hold all of its data.
const (
	ByEnd = "a clean end"                        // the node has saved everything and shut down
	ByLog = "appendfsync always, with omissions" // the node acknowledges a write only after it is on disk
)

// incarnationLen is the number of hex digits in an incarnation.
const incarnationLen = 40

// byCompleteLog is ByLog as earlier releases write it. They must not accept today's ByLog after a crash: they
// do not count omitted messages, and would keep their incarnation at an offset below the acknowledged one.
const byCompleteLog = "appendfsync always"

// ReadProof reads the file dir/incarnation, which certifies that the node's data on disk is complete.
// It rejects a file that was copied from elsewhere, which it detects by comparing the metadata stored
// in the file (Mark) with the file's actual metadata. Older releases stored no Mark. A file without a
// Mark is accepted only if dir has no node-id file either, which shows that an older release was the
// last to run here.
func ReadProof(dir string) (*Proof, error) {
	p := new(Proof)
	own, err := Read(filepath.Join(dir, ProofFile), p)
	if err != nil {
		return nil, err
	}
	if p.By == byCompleteLog {
		p.By = ByLog
	}
	_, id := ReadID(dir)
	_, promised, _ := ReadPromise(dir)
	switch {
	case len(p.Incarnation) != incarnationLen:
		return nil, errors.New("the file named incarnation, which marks this node's data as complete, is probably corrupt: the ID in it has the wrong length")
	case !promised && id == nil:
		return nil, errors.New("the file named epoch is missing, so this node may break a promise that it has made")
	case errors.Is(id, ErrCopied):
		return nil, id
	case p.Mark == Mark{} && errors.Is(id, ErrNoID):
		return p, nil
	case p.ShowsCopy(own):
		return nil, errors.New("the file was copied here, or another build wrote it, so it does not show that the data in this directory is complete")
	case !own.Proves():
		return nil, errors.New("the file system does not record file creation times, so a copied directory cannot be detected and this node's data is not assumed to be complete")
	}
	return p, nil
}

// ReadCleanEnd returns the Proof in dir if a clean shutdown wrote it, or else nil. It also accepts a copy, which says
// where the data ended, but not that the original has acknowledged nothing since.
func ReadCleanEnd(dir string) *Proof {
	p := new(Proof)
	if conf.ReadCheckedJSON(filepath.Join(dir, ProofFile), p) != nil || p.By != ByEnd {
		return nil
	}
	return p
}

// Write durably stores p in the file dir/incarnation, which tells the node at its next start that its
// data on disk is complete.
func (p *Proof) Write(dir string) error {
	err := Write(filepath.Join(dir, ProofFile), func(m Mark) any {
		marked := *p
		marked.Mark = m
		return marked
	})
	if err != nil {
		return fmt.Errorf("cannot write the incarnation file, which marks this node's data as complete: %w", err)
	}
	return nil
}

// RemoveProof durably removes the file dir/incarnation, so that the node's data on disk no longer
// counts as complete at the next start.
func (l *Ledger) RemoveProof(dir string) error {
	if err := l.Remove(filepath.Join(dir, ProofFile)); err != nil {
		return fmt.Errorf("cannot remove the incarnation file, which marks this node's data as complete: %w", err)
	}
	return nil
}
