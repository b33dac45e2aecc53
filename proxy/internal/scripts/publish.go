package scripts

import (
	"bytes"
	"strings"
)

// NamesPublish reports whether a script's text has the word PUBLISH, in any case.
func NamesPublish(text []byte) bool {
	const word = "publish"
	for i := 0; i+len(word) <= len(text); i++ {
		if end := i + len(word); text[i]|0x20 == 'p' && text[i+1]|0x20 == 'u' && bytes.EqualFold(text[i:end], []byte(word)) &&
			(i == 0 || !isLetter(text[i-1])) && (end == len(text) || !isLetter(text[end])) {
			return true
		}
	}
	return false
}

func isLetter(b byte) bool { return 'a' <= b|0x20 && b|0x20 <= 'z' }

// Publishers tells which scripts and functions may publish a message: those whose code names PUBLISH, and those
// whose code is unknown. It is not safe for concurrent use. Its zero value knows nothing.
type Publishers struct {
	scripts map[Digest]bool // spares the callers the lock of the Table
	quiet   map[string]bool // the functions that do not publish, in lower case
}

// Script reports whether the script that an EVALSHA names may publish.
func (p *Publishers) Script(table *Table, name []byte) bool {
	d, valid := ParseDigest(name)
	if publishes, seen := p.scripts[d]; seen || !valid {
		return valid && publishes
	}
	text, known := table.Text(d)
	if !known {
		return true
	}
	if p.scripts == nil || len(p.scripts) >= MaxScripts {
		p.scripts = map[Digest]bool{}
	}
	p.scripts[d] = NamesPublish(text)
	return p.scripts[d]
}

// Function reports whether the named function may publish.
func (p *Publishers) Function(name []byte) bool {
	return !p.quiet[string(name)] && !p.quiet[strings.ToLower(string(name))]
}

// SetLibraries replaces what is known about functions.
func (p *Publishers) SetLibraries(all Libraries) {
	p.quiet = map[string]bool{}
	for _, lib := range all {
		quiet := !NamesPublish([]byte(lib.Code))
		for _, name := range lib.Functions {
			p.quiet[strings.ToLower(name)] = quiet
		}
	}
}
