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

// Publishers tells which scripts and functions may publish a message: those whose code names PUBLISH. It is not
// safe for concurrent use. Its zero value knows nothing.
type Publishers struct {
	scripts   map[Digest]bool // spares the callers the lock of the Table
	missed    map[Digest]bool
	functions map[string]bool // by name in lower case
}

// Script reports whether the script that an EVALSHA names may publish, and whether its code is known.
func (p *Publishers) Script(table *Table, name []byte) (publishes, known bool) {
	d, valid := ParseDigest(name)
	if !valid {
		return false, true
	}
	if _, seen := p.scripts[d]; !seen {
		if text, found := table.Text(d); found {
			p.SetScript(d, text)
		}
	}
	publishes, known = p.scripts[d]
	return publishes, known
}

// SetScript records whether the script with the digest d may publish.
func (p *Publishers) SetScript(d Digest, text []byte) {
	if p.scripts == nil || len(p.scripts) >= MaxScripts {
		p.scripts, p.missed = map[Digest]bool{}, nil
	}
	p.scripts[d] = NamesPublish(text)
}

// FirstMiss records that the code of a script was needed, and reports whether that was the first time.
func (p *Publishers) FirstMiss(d Digest) bool {
	if p.missed[d] {
		return false
	}
	if p.missed == nil || len(p.missed) >= MaxScripts {
		p.missed = map[Digest]bool{}
	}
	p.missed[d] = true
	return true
}

// Function reports whether the named function may publish, and whether its code is known.
func (p *Publishers) Function(name []byte) (publishes, known bool) {
	if publishes, known = p.functions[string(name)]; !known {
		publishes, known = p.functions[strings.ToLower(string(name))]
	}
	return publishes, known
}

// SetLibraries replaces what is known about functions.
func (p *Publishers) SetLibraries(all Libraries) {
	p.functions = map[string]bool{}
	for _, lib := range all {
		publishes := NamesPublish([]byte(lib.Code))
		for _, name := range lib.Functions {
			p.functions[strings.ToLower(name)] = publishes
		}
	}
}
