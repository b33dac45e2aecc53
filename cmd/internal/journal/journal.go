// Package journal gives lines their priority in systemd's journal, by a prefix such as <4>. It changes nothing that
// goes elsewhere. A line without a prefix counts as information.
package journal

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"syscall"
)

// receives reports whether w is the stream that systemd has connected to the journal. The variable alone proves
// nothing, because a process with redirected output inherits it too.
func receives(w io.Writer) bool {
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

// Relay is a writer that passes lines on later, and so must be told their level.
type Relay interface {
	At(level slog.Level) io.Writer
}

// At returns a writer whose lines have the given level in the journal, or w itself if it leads elsewhere.
// Each write must consist of whole lines.
func At(w io.Writer, level slog.Level) io.Writer {
	if r, ok := w.(Relay); ok {
		return r.At(level)
	}
	if !receives(w) {
		return w
	}
	return writer{w, prefix(level)}
}

type writer struct {
	out    io.Writer
	prefix string
}

// Write makes one write of its own, because the processes of a machine share the stream.
func (w writer) Write(text []byte) (int, error) {
	var b []byte
	for line := range bytes.Lines(text) {
		b = append(append(b, w.prefix...), line...)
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
