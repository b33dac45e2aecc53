package script

import (
	"bytes"
	"strings"

	"holdfast/backend/resp"
)

// Stats holds the script and function statistics for INFO.
type Stats struct {
	Scripts       int // number of cached scripts
	Bytes         int // memory of the cached scripts, as source and as compiled code
	Libraries     int
	Functions     int
	FunctionBytes int // the same for the libraries
}

// Stats returns the size of the cache and of the libraries.
func (e *Engine) Stats() Stats {
	return Stats{
		Scripts: e.cache.bySHA.Len(), Bytes: e.cache.bytes,
		Libraries: e.libs.byName.Len(), Functions: e.libs.functions.Len(), FunctionBytes: e.libs.bytes,
	}
}

// Load implements SCRIPT LOAD.
func (e *Engine) Load(text, out []byte) []byte {
	s, fail := e.cache.loaded(text)
	if fail != "" {
		return resp.AppendError(out, fail)
	}
	return resp.AppendBulkString(out, s.sha)
}

// Learn adds a script that was replicated from another node to the cache. If the parameter stays is
// true, the script is never evicted, as after SCRIPT LOAD. Learn returns an error reply, or "" on
// success.
func (e *Engine) Learn(text string, stays bool) (fail string) {
	add := e.cache.evaluated
	if stays {
		add = e.cache.loaded
	}
	_, fail = add([]byte(text))
	return fail
}

// Scripts calls visit for every cached script; the argument "stays" is true for a script that is never
// evicted. Another node that passes the scripts to Learn in this order will evict them in the same
// order as this node.
func (e *Engine) Scripts(visit func(text string, stays bool)) { e.cache.each(visit) }

// Forget empties the cache.
func (e *Engine) Forget() {
	e.cache.init()
	e.scripts = nil
}

// Exists implements SCRIPT EXISTS with the given SHA1s.
func (e *Engine) Exists(shas [][]byte, out []byte) []byte {
	out = resp.AppendArray(out, len(shas))
	for _, sha := range shas {
		n := int64(0)
		if e.cache.get(sha) != nil {
			n = 1
		}
		out = resp.AppendInt(out, n)
	}
	return out
}

// show implements SCRIPT SHOW.
func (e *Engine) show(sha, out []byte) []byte {
	if s := e.cache.get(sha); s != nil {
		return resp.AppendBulkString(out, s.text)
	}
	return resp.AppendError(out, errNoScript)
}

// Flush implements SCRIPT FLUSH. SYNC and ASYNC behave identically, because dropping the cache is
// instantaneous.
func (e *Engine) Flush(mode [][]byte, out []byte) []byte {
	if len(mode) > 1 || len(mode) == 1 && !bytes.EqualFold(mode[0], []byte("sync")) && !bytes.EqualFold(mode[0], []byte("async")) {
		return resp.AppendError(out, "ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	e.Forget()
	return append(out, "+OK\r\n"...)
}

// Command implements SCRIPT EXISTS, FLUSH, LOAD, SHOW or HELP. args is the whole request. The caller has
// checked the number of arguments.
func (e *Engine) Command(args [][]byte, out []byte) []byte {
	switch strings.ToLower(string(args[1])) {
	case "exists":
		return e.Exists(args[2:], out)
	case "flush":
		return e.Flush(args[2:], out)
	case "load":
		return e.Load(args[2], out)
	case "show":
		return e.show(args[2], out)
	case "help":
		return appendHelp(out)
	}
	return resp.AppendError(out, "ERR unknown subcommand '"+string(args[1])+"'. Try SCRIPT HELP.")
}

var help = []string{
	"SCRIPT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
	"EXISTS <sha1> [<sha1> ...]",
	"    Report which of the scripts are in the cache.",
	"FLUSH [ASYNC|SYNC]",
	"    Empty the script cache.",
	"KILL",
	"    Kill the running script, if it has not written anything.",
	"LOAD <script>",
	"    Put a script into the cache without running it.",
	"SHOW <sha1>",
	"    Return the source of a script in the cache.",
	"HELP",
	"    Print this help.",
}

func appendHelp(out []byte) []byte {
	out = resp.AppendArray(out, len(help))
	for _, line := range help {
		out = resp.AppendSimple(out, line)
	}
	return out
}
