package consensus

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// hclogger passes the raft library's log messages to slog at a lower severity. Elections are routine
// for a sentinel, which logs their consequences itself.
type hclogger struct {
	log  *slog.Logger
	name string
	args []any
	last *lastLogged
}

func newLogger(log *slog.Logger) hclogger {
	return hclogger{log: log, last: newLastLogged()}
}

func (l hclogger) Log(level hclog.Level, msg string, args ...any) {
	to := slogLevel(level)
	if !l.log.Enabled(context.Background(), to) {
		return
	}
	text, about := "raft: "+msg, msg
	for i := 0; i+1 < len(args); i += 2 {
		text += fmt.Sprintf(" %v=%v", args[i], args[i+1])
		if args[i] == "peer" || args[i] == "server-id" {
			about += fmt.Sprint(args[i+1])
		}
	}
	if to > slog.LevelDebug && l.last.repeats(about) {
		return
	}
	l.log.Log(context.Background(), to, text)
}

// lastLogged rate-limits log messages. Raft would otherwise report an unreachable member several times per
// second.
type lastLogged struct {
	mu sync.Mutex
	at map[string]time.Time // when each message was last logged, by its text and the peer it concerns
}

func newLastLogged() *lastLogged { return &lastLogged{at: map[string]time.Time{}} }

const repeatAfter = 30 * time.Second

// repeats reports whether the message was logged a short while ago.
func (l *lastLogged) repeats(about string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.at[about]) < repeatAfter {
		return true
	}
	l.at[about] = now
	return false
}

func slogLevel(level hclog.Level) slog.Level {
	switch level {
	case hclog.Error, hclog.Warn:
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

func (l hclogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l hclogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l hclogger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l hclogger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l hclogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l hclogger) IsTrace() bool { return l.is(hclog.Trace) }
func (l hclogger) IsDebug() bool { return l.is(hclog.Debug) }
func (l hclogger) IsInfo() bool  { return l.is(hclog.Info) }
func (l hclogger) IsWarn() bool  { return l.is(hclog.Warn) }
func (l hclogger) IsError() bool { return l.is(hclog.Error) }

func (l hclogger) is(level hclog.Level) bool {
	return l.log.Enabled(context.Background(), slogLevel(level))
}

func (l hclogger) ImpliedArgs() []any             { return l.args }
func (l hclogger) With(args ...any) hclog.Logger  { l.args = append(l.args, args...); return l }
func (l hclogger) Name() string                   { return l.name }
func (l hclogger) Named(name string) hclog.Logger { l.name = name; return l }
func (l hclogger) ResetNamed(name string) hclog.Logger {
	l.name = name
	return l
}
func (l hclogger) SetLevel(hclog.Level)  {}
func (l hclogger) GetLevel() hclog.Level { return hclog.NoLevel }
func (l hclogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return slog.NewLogLogger(l.log.Handler(), slog.LevelInfo)
}
func (l hclogger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer {
	return l.StandardLogger(nil).Writer()
}
