package backupcheck

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Each write is a transaction that appends its number to both keys. So a state shows which writes it has, in which
// order, and whether it has a part of one.
const (
	journalKey = "backupcheck:journal"
	mirrorKey  = "backupcheck:mirror"
)

const writeLimit = 2 * time.Second

// journal holds the numbers of the writes that a state has.
type journal []string

func parseJournal(values map[string]string) (journal, error) {
	if values[journalKey] != values[mirrorKey] {
		return nil, fmt.Errorf("it has a part of a transaction: one key has the writes %q, and the other %q", values[journalKey], values[mirrorKey])
	}
	return strings.Fields(values[journalKey]), nil
}

func (j journal) isPrefixOf(final journal) bool {
	return len(j) <= len(final) && slices.Equal(j, final[:len(j)])
}

// history holds the writes by their numbers.
type history []write

type write struct {
	sent         time.Time
	acknowledged time.Time // zero if it was not
}

// keepWriting never returns. Its writes fail while the group is a standby.
func (b *Backup) keepWriting() {
	longestPause := pick(b.r, 500*time.Millisecond, 2*time.Second, 20*time.Second)
	for {
		b.writeNext()
		time.Sleep(time.Duration(b.r.Int64N(int64(longestPause))))
	}
}

func (b *Backup) writeNext() {
	ctx, cancel := context.WithTimeout(context.Background(), writeLimit)
	defer cancel()
	n := len(b.history)
	b.history = append(b.history, write{sent: time.Now()})
	entry := fmt.Sprint(n, " ")
	_, err := b.send(ctx, []string{"MULTI"}, []string{"APPEND", journalKey, entry}, []string{"APPEND", mirrorKey, entry}, []string{"EXEC"})
	if err == nil {
		b.history[n].acknowledged = time.Now()
	}
}

// check returns why restored cannot be the state at a time, if the group has ended with final.
func (h history) check(restored, final journal, at time.Time, mayLose bool) error {
	if !mayLose && !restored.isPrefixOf(final) {
		return fmt.Errorf("it has the writes %v, which are no prefix of the group's %v", restored, final)
	}
	for n, w := range h {
		has := slices.Contains(restored, strconv.Itoa(n))
		lost := mayLose && !slices.Contains(final, strconv.Itoa(n))
		switch {
		case has && !w.sent.Before(at):
			return fmt.Errorf("it has write %d, which was sent %v later", n, w.sent.Sub(at))
		case !has && !lost && !w.acknowledged.IsZero() && w.acknowledged.Before(at):
			return fmt.Errorf("it lacks write %d, which was acknowledged %v earlier", n, at.Sub(w.acknowledged))
		}
	}
	return nil
}
