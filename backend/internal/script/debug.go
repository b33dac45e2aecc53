package script

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/internal/script/lua"
)

// Console is the client that debugs a script.
type Console interface {
	// Read waits for more input from the client. ok is false if the client has disconnected.
	Read() (more []byte, ok bool)
	// Write sends one reply to the client.
	Write(reply []byte)
}

// Debugger runs one script under the control of a client, in the protocol of redis-cli --ldb
// (eval.c, "LDB"). At each stop it tells the client where the script is. Then it answers commands
// until one of them continues the script. Every reply is an array of lines.
//
//  1. The script stops before a new line if the client steps or the line has a breakpoint, and
//     after redis.breakpoint(). It also stops when it has run for Patience, so that an endless loop
//     is found.
//  2. While the client steps, it sees the commands that the script runs, and their replies.
//  3. When the client has disconnected, nothing stops the script any more. It runs to its end, but
//     for Patience at most. If its effects are discarded anyway, it ends at once.
type Debugger struct {
	Console  Console
	Patience time.Duration // how long the script may run before the debugger stops it
	Discards bool          // the effects of the script will be discarded

	source [][]byte
	breaks []int
	line   int  // the next line to run
	steps  bool // single-step mode: stop at the next line, and show Redis commands
	called bool // redis.breakpoint() was called
	gone   bool // the client has disconnected
	end    error

	run    *run
	lines  [][]byte // lines of the next reply
	most   int      // maximum number of bytes shown of a value; 0 means no limit
	hinted bool
	in     []byte // input that is not parsed yet

	began time.Time // when the script started, or last resumed after a stop
}

// Errors that end a script under the debugger.
var (
	errAborted   = errors.New("script aborted for user request")
	errProtocol  = errors.New("protocol error")
	errBuffer    = errors.New("max client buffer reached")
	errUnwatched = errors.New("timeout during Lua debugging with client closing connection")
	errLeft      = errors.New("the debugging client closed its connection")
)

const (
	firstMost      = 256     // default of the debugger's maxlen setting: how many bytes of a value are shown
	leastMost      = 60      // smallest nonzero value of the debugger's maxlen setting, in bytes
	mostBreaks     = 64      // maximum number of breakpoints
	mostInput      = 1 << 20 // maximum size of one debugger command, in bytes
	mostLines      = 1 << 14 // maximum buffered output lines, in case redis.debug runs in a loop
	endOfSession   = "<endsession>"
	outOfRangeLine = "<out of range source code line>"
)

// begin prepares the debugger for a script.
func (d *Debugger) begin(source []byte) {
	d.source = bytes.Split(bytes.TrimRight(source, "\r\n"), []byte("\n"))
	d.steps, d.most = true, firstMost
	d.began = time.Now()
}

// finish tells the client that the script has ended. The reply of the script follows.
func (d *Debugger) finish() {
	d.say(endOfSession)
	d.flush()
}

// reached is called before each new line of Lua code.
func (d *Debugger) reached(l *lua.Thread, line int) {
	if call, ok := l.CallAt(0); !ok || call.Source != scriptChunk {
		return
	}
	d.line = line
	switch {
	case d.called && !d.gone:
		d.stop(l, "redis.breakpoint() called")
	case slices.Contains(d.breaks, line):
		d.stop(l, "break point")
	case d.steps:
		d.stop(l, "step over")
	}
}

// watch is called periodically while the script runs. Once the script has run for d.Patience without a
// stop, watch pauses it, or aborts it if the client has disconnected.
func (d *Debugger) watch(l *lua.Thread) {
	if time.Since(d.began) <= d.Patience {
		return
	}
	if d.gone {
		d.fail(l, errUnwatched)
	}
	d.stop(l, "timeout reached, infinite loop?")
}

// fail aborts the script that is being debugged with the given error.
func (d *Debugger) fail(l *lua.Thread, why error) {
	d.end = why
	d.run.finish(l, "ERR "+why.Error())
}

// stop tells the client where the script is, and answers commands until one continues the script.
func (d *Debugger) stop(l *lua.Thread, why string) {
	d.called, d.steps = false, false
	d.say("* Stopped at " + strconv.Itoa(d.line) + ", stop reason = " + why)
	d.sayLine(d.line)
	d.flush()
	session := asked{Debugger: d, lua: l}
	session.answer()
	d.began, d.run.started = time.Now(), time.Now()
	if d.end != nil {
		d.fail(l, d.end)
	}
}

// Leave records that the debugging client has disconnected. It must be called on the goroutine that
// runs the script.
func (d *Debugger) Leave() {
	d.gone, d.breaks, d.steps = true, nil, false
	if d.Discards {
		d.end = errLeft
	}
}

// shows reports whether the script's Redis commands and their replies are shown to the debugging
// client, which is the case while the client single-steps.
func (d *Debugger) shows() bool { return d != nil && d.steps && !d.gone }

// say adds a line to the reply.
func (d *Debugger) say(line string) {
	if len(d.lines) < mostLines {
		d.lines = append(d.lines, []byte(line))
	}
}

// sayValue adds a line to the reply, truncated to d.most bytes. After the first truncation it adds a
// hint on how to disable the limit.
func (d *Debugger) sayValue(line []byte) {
	if d.most == 0 || len(line) <= d.most {
		d.say(string(line))
		return
	}
	d.say(string(line[:d.most]) + " ...")
	if !d.hinted {
		d.hinted = true
		d.say("<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming.")
	}
}

// sayLine adds a line of the source to the reply.
func (d *Debugger) sayLine(number int) {
	mark := []byte("   ")
	if number == d.line {
		copy(mark, "->")
	}
	if slices.Contains(d.breaks, number) {
		mark[2] = '#'
	}
	text := outOfRangeLine
	if number >= 1 && number <= len(d.source) {
		text = string(d.source[number-1])
	}
	label := strconv.Itoa(number)
	for len(label) < 3 {
		label += " "
	}
	d.say(string(mark) + label + " " + text)
}

// flush sends the lines as one reply.
func (d *Debugger) flush() {
	out := append([]byte{'*'}, strconv.Itoa(len(d.lines))...)
	out = append(out, "\r\n"...)
	for _, line := range d.lines {
		for i, c := range line {
			if c == '\r' || c == '\n' {
				line[i] = ' '
			}
		}
		out = append(append(append(out, '+'), line...), "\r\n"...)
	}
	d.lines = d.lines[:0]
	if !d.gone {
		d.Console.Write(out)
	}
}

// breakpoint implements redis.breakpoint. Under the debugger, the script stops at the next line.
func (w *world) breakpoint(l *lua.Thread) int {
	d := w.run.debug
	if d != nil {
		d.called = true
	}
	l.Push(lua.Bool(d != nil))
	return 1
}

// debug implements redis.debug, which shows its arguments to the debugging client. Without a debugger
// it does nothing.
func (w *world) debug(l *lua.Thread) int {
	d := w.run.debug
	if d == nil {
		return 0
	}
	line := []byte("<debug> line " + strconv.Itoa(d.line) + ": ")
	for i := 1; i <= l.NArgs(); i++ {
		if i > 1 {
			line = append(line, ", "...)
		}
		line = appendValue(line, l.Arg(i))
	}
	d.say(string(line))
	return 0
}
