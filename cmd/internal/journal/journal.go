// Package journal gives lines their priority in systemd's journal, by a prefix such as <4>. It changes nothing that
// goes elsewhere. The Go runtime prints a panic without a prefix, so the units make err the default priority.
package journal

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"syscall"
)

// Receives reports whether w is the stream that systemd has connected to the journal. The variable alone proves
// nothing, because a process with redirected output inherits it too.
func Receives(w io.Writer) bool {
	f, isFile := w.(*os.File)
	stream := os.Getenv("JOURNAL_STREAM")
	if !isFile || stream == "" {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	st := info.Sys().(*syscall.Stat_t)
	return stream == fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}

// At returns a writer whose lines have the given level in the journal, or w itself if it leads elsewhere.
// The writer is not safe for concurrent use.
func At(w io.Writer, level slog.Leveler) io.Writer {
	if !Receives(w) {
		return w
	}
	return &writer{out: w, level: level}
}

type writer struct {
	out    io.Writer
	level  slog.Leveler
	inLine bool // the last write did not end its line
}

// Write makes one write of its own, because the processes of a machine share the stream.
func (w *writer) Write(text []byte) (int, error) {
	var b []byte
	for line := range bytes.Lines(text) {
		if !w.inLine {
			b = append(b, prefix(w.level.Level())...)
		}
		b, w.inLine = append(b, line...), line[len(line)-1] != '\n'
	}
	if _, err := w.out.Write(b); err != nil {
		return 0, err
	}
	return len(text), nil
}

func prefix(l slog.Level) string {
	switch {
	case l >= slog.LevelError:
		return "<3>"
	case l >= slog.LevelWarn:
		return "<4>"
	case l >= slog.LevelInfo:
		return "<6>"
	}
	return "<7>"
}
