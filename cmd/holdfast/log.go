package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/internal/journal"
	"holdfast/cmd/internal/logqueue"
	"holdfast/conf"
)

// levelVerbose is Redis's "verbose" log level, between debug and notice. slog has no equivalent.
const levelVerbose = slog.Level(-2)

// openLog creates the logger that cfg describes. role returns the process's current role letter in Redis's
// log format (M, S, X …). level is called for every line, so CONFIG SET loglevel applies immediately.
// The caller must flush the queue before the process exits.
func openLog(cfg *conf.Common, role func() byte, level func() string) (*slog.Logger, *logqueue.Queue, error) {
	var sink io.Writer = os.Stdout
	if cfg.LogFile != "" {
		f, err := openLogFile(cfg.LogFile)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot open the logfile: %w", err)
		}
		sink = f
	}
	queue := logqueue.New(sink, newLogger(sink, cfg.LogFormat, role, level))
	return newLogger(queue, cfg.LogFormat, role, level), queue, nil
}

// plainLog is openLog for a process that has no directives for its log.
func plainLog(sink io.Writer, letter byte) (*slog.Logger, *logqueue.Queue) {
	role, level := func() byte { return letter }, func() string { return "notice" }
	queue := logqueue.New(sink, newLogger(sink, "", role, level))
	return newLogger(queue, "", role, level), queue
}

func newLogger(out io.Writer, format string, role func() byte, level levelFunc) *slog.Logger {
	if format == "json" {
		return slog.New(slog.NewJSONHandler(jsonLines{out}, &slog.HandlerOptions{Level: level})).With("pid", os.Getpid())
	}
	return slog.New(&redisHandler{out: out, role: role, level: level})
}

// printFatal prints the error that ends a server. It gives up if standard error hangs, so that the server still exits.
func printFatal(text string) {
	_, queue := plainLog(os.Stderr, 'H')
	fmt.Fprintln(queue.At(slog.LevelError), "holdfast:", text)
	queue.Flush()
}

// jsonLines gives each line of a slog.JSONHandler the priority that it names, which precedes any free text.
type jsonLines struct{ out io.Writer }

// Write implements io.Writer.
func (w jsonLines) Write(line []byte) (int, error) {
	_, rest, _ := bytes.Cut(line, []byte(`"level":"`))
	name, _, _ := bytes.Cut(rest, []byte(`"`))
	var level slog.Level
	_ = level.UnmarshalText(name) // slog has written it
	return journal.At(w.out, level).Write(line)
}

// levelFunc returns the current value of the loglevel directive.
type levelFunc func() string

// Level implements slog.Leveler.
func (f levelFunc) Level() slog.Level {
	switch f() {
	case "debug":
		return slog.LevelDebug
	case "verbose":
		return levelVerbose
	case "warning":
		return slog.LevelWarn
	case "nothing":
		return slog.LevelError + 1
	}
	return slog.LevelInfo
}

// redisHandler writes lines as Redis does (server.c, serverLogRaw):
//
//	4711:M 22 Nov 2025 13:41:00.123 * Ready to accept connections tcp
//
// Attributes follow the message as name=value.
type redisHandler struct {
	out   io.Writer // must be safe for concurrent use
	role  func() byte
	level slog.Leveler
	group string // prefix of attribute names, such as "a.b."
	attrs string // formatted attributes from WithAttrs
}

// Enabled implements slog.Handler.
func (h *redisHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.Level() }

// Handle implements slog.Handler.
func (h *redisHandler) Handle(_ context.Context, r slog.Record) error {
	b := make([]byte, 0, 256)
	b = strconv.AppendInt(b, int64(os.Getpid()), 10)
	b = append(b, ':', h.role(), ' ')
	b = r.Time.AppendFormat(b, "02 Jan 2006 15:04:05.000")
	b = append(b, ' ', levelMark(r.Level), ' ')
	b = append(b, strings.ReplaceAll(r.Message, "\n", "\\n")...)
	b = append(b, h.attrs...)
	r.Attrs(func(a slog.Attr) bool {
		b = appendAttr(b, h.group, a)
		return true
	})
	b = append(b, '\n')
	_, err := journal.At(h.out, r.Level).Write(b)
	return err
}

// levelMark returns the character that marks a level in Redis's log format.
func levelMark(l slog.Level) byte {
	switch {
	case l >= slog.LevelWarn:
		return '#'
	case l >= slog.LevelInfo:
		return '*'
	case l >= levelVerbose:
		return '-'
	}
	return '.'
}

func appendAttr(b []byte, group string, a slog.Attr) []byte {
	v := a.Value.Resolve()
	if v.Kind() == slog.KindGroup {
		for _, inner := range v.Group() {
			b = appendAttr(b, group+a.Key+".", inner)
		}
		return b
	}
	if a.Equal(slog.Attr{}) {
		return b
	}
	text := v.String()
	if v.Kind() == slog.KindTime {
		text = v.Time().Format(time.RFC3339Nano)
	}
	if text == "" || strings.ContainsAny(text, " \"\n=") {
		text = strconv.Quote(text)
	}
	b = append(b, ' ')
	b = append(b, group...)
	b = append(b, a.Key...)
	b = append(b, '=')
	return append(b, text...)
}

// WithAttrs implements slog.Handler.
func (h *redisHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	next := *h
	b := []byte(h.attrs)
	for _, a := range attrs {
		b = appendAttr(b, h.group, a)
	}
	next.attrs = string(b)
	return &next
}

// WithGroup implements slog.Handler.
func (h *redisHandler) WithGroup(name string) slog.Handler {
	next := *h
	if name != "" {
		next.group += name + "."
	}
	return &next
}
