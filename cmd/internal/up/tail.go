package up

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/cmd/internal/poll"
)

// lines serializes concurrent writers of complete lines.
type lines struct {
	mu  sync.Mutex
	out io.Writer
}

// Write implements io.Writer.
func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out.Write(b)
}

const (
	tailEvery  = time.Second
	tailChunk  = 64 << 10        // bytes read from one log per poll
	sameWithin = 5 * time.Second // identical warnings within this time are shown once
)

// newTailer returns a tailer that starts reading at the current end of each component's log.
func (s *Supervisor) newTailer() *tailer {
	t := &tailer{shown: make(map[string]time.Time), at: make(map[string]int64)}
	for _, r := range s.parts {
		if info, err := os.Stat(r.logFile()); err == nil {
			t.at[r.Name] = info.Size()
		}
	}
	return t
}

// tail shows the warnings in the components' logs until ctx is done. If several sentinels report the same
// event, only the first report is shown.
func (s *Supervisor) tail(ctx context.Context, t *tailer) {
	for {
		for _, r := range s.parts {
			for _, words := range t.news(r.Name, r.logFile(), time.Now()) {
				fmt.Fprintf(s.out, "%s: %s\n", r.Name, words)
			}
		}
		if !poll.Sleep(ctx, pace.Until(tailEvery)) {
			return
		}
	}
}

// tailer follows the components' log files. It tracks how far each file has been read and which
// warnings were recently printed.
type tailer struct {
	at    map[string]int64     // read offset in each component's log
	shown map[string]time.Time // when each message was last shown
}

// news reads the complete lines added to a log since the previous call and returns the warnings among
// them. It omits a warning that was already shown in the last sameWithin.
func (t *tailer) news(part, file string, now time.Time) []string {
	added := readFrom(file, t.at[part])
	end := bytes.LastIndexByte(added, '\n') + 1
	if end == 0 && len(added) == tailChunk {
		end = tailChunk // skip an oversized line instead of waiting for its end
	}
	t.at[part] += int64(end)
	var news []string
	for line := range strings.Lines(string(added[:end])) {
		words, ok := warning(strings.TrimSpace(line))
		if ok && now.Sub(t.shown[words]) > sameWithin {
			t.shown[words] = now
			news = append(news, words)
		}
	}
	for words, at := range t.shown {
		if now.Sub(at) > sameWithin {
			delete(t.shown, words)
		}
	}
	return news
}

func readFrom(file string, at int64) []byte {
	if info, err := os.Stat(file); err != nil || info.Size() <= at {
		return nil
	}
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	b := make([]byte, tailChunk)
	n, _ := f.ReadAt(b, at)
	return b[:n]
}

// warning returns the message of a log line at level warning, or the whole line if it starts a Go
// panic or fatal error. For any other line, ok is false.
func warning(line string) (words string, ok bool) {
	head, words, found := strings.Cut(line, " # ")
	if found && strings.Contains(head, ":") {
		return words, true
	}
	return line, strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:")
}
