package repl

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Fork returns the offset at which two replication streams diverge. h describes this node's stream, which ends at pos,
// and theirs describes the other node's. known is false if the two histories do not reach back to a common epoch. The
// rules:
//
//  1. An epoch has one master, so two streams can differ only in how much of that epoch they contain.
//     The streams therefore diverge where their last common epoch ends in either of them.
//  2. An epoch ends where the record that announces the next epoch begins. This node's last epoch ends
//     at pos; the end of the other node's last epoch is unknown.
//  3. Epoch 0 stands for data written outside any group. It is common to two streams only if they share
//     a replication ID.
func (h *History) Fork(pos uint64, theirs *History) (at uint64, known bool) {
	for i := len(h.Epochs) - 1; i >= 0; i-- {
		epoch := h.Epochs[i].Epoch
		j := slices.IndexFunc(theirs.Epochs, func(m EpochMark) bool { return m.Epoch == epoch })
		if j < 0 {
			continue
		}
		at = min(h.partEnd(i, pos), theirs.partEnd(j, math.MaxUint64))
		switch {
		case epoch > 0, strings.EqualFold(h.ID, theirs.ID):
			return at, true
		case strings.EqualFold(h.ID, theirs.ID2):
			return min(at, theirs.Second), true
		}
	}
	return 0, false
}

// Back returns the history truncated to the earlier offset pos, with id as its replication ID. It
// returns nil if pos lies before the oldest epoch that h remembers.
func (h *History) Back(id string, pos uint64) *History {
	later := slices.IndexFunc(h.Epochs, func(m EpochMark) bool { return m.Start > pos })
	switch later {
	case 0:
		return nil
	case -1:
		later = len(h.Epochs)
	}
	back := h.shift(id, pos)
	back.Epochs = slices.Clone(h.Epochs[:later])
	return back
}

// partEnd returns the stream offset at which the epoch h.Epochs[i] ends. The last epoch is still open,
// so for it the result is the second argument.
func (h *History) partEnd(i int, end uint64) uint64 {
	if i+1 < len(h.Epochs) {
		return h.Epochs[i+1].begin()
	}
	return end
}

// begin returns the stream offset at which the announcement of this epoch starts. The announcement is a PING command
// that ends at m.Start. Its length can be computed, because the run ID in it has a fixed size. The result is invalid
// for the first epoch of a History, which may have no announcement.
func (m EpochMark) begin() uint64 {
	payload := len(epochPrefix) + digits(m.Epoch) + len(":") + IDLen
	return m.Start - uint64(len("*2\r\n$4\r\nPING\r\n")+len("$\r\n")+digits(uint64(payload))+payload+len("\r\n"))
}

func digits(n uint64) int { return len(strconv.AppendUint(nil, n, 10)) }

// String encodes the history as a master sends it to its replicas:
//
//	<id>/<second id>/<second offset>/<epoch>@<start>,…
//
// The text lists all remembered epochs in ascending order. There are at most maxEpochs, so it fits
// within the line length that a replica accepts.
func (h *History) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s/%s/%d/", h.ID, h.SecondID(), h.Second)
	for i, m := range h.Epochs {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%d@%d", m.Epoch, m.Start)
	}
	return b.String()
}

// ParseHistory reads what String wrote.
func ParseHistory(text string) (*History, error) {
	wrong := fmt.Errorf("invalid replication history %q", text[:min(len(text), 128)])
	parts := strings.Split(text, "/")
	if len(parts) != 4 || len(parts[0]) != IDLen || len(parts[1]) != IDLen {
		return nil, wrong
	}
	h := &History{ID: parts[0], ID2: parts[1]}
	if h.ID2 == NoID {
		h.ID2 = ""
	}
	var err error
	if h.Second, err = strconv.ParseUint(parts[2], 10, 64); err != nil {
		return nil, wrong
	}
	for word := range strings.SplitSeq(parts[3], ",") {
		epoch, start, _ := strings.Cut(word, "@")
		var m EpochMark
		if m.Epoch, err = strconv.ParseUint(epoch, 10, 64); err == nil {
			m.Start, err = strconv.ParseUint(start, 10, 64)
		}
		if n := len(h.Epochs); err != nil || n > 0 && (m.Epoch <= h.Epochs[n-1].Epoch || m.Start <= h.Epochs[n-1].Start) {
			return nil, wrong
		}
		h.Epochs = append(h.Epochs, m)
	}
	return h, nil
}
