package script

import (
	"container/list"
	"crypto/sha1"
	"encoding/hex"
	"slices"

	"holdfast/backend/dense"
	"holdfast/backend/internal/script/lua"
)

// maxEvaluated is the maximum number of cached scripts that were sent only with EVAL, as in Redis 7.4.
// Clients that embed values in their scripts would otherwise fill the memory. Scripts loaded with
// SCRIPT LOAD stay until SCRIPT FLUSH.
const maxEvaluated = 500

const shaLen = 2 * sha1.Size

// compiled is a compiled script in the cache.
type compiled struct {
	sha    string // 40 hexadecimal digits in lower case
	text   string
	proto  *lua.Prototype
	bytes  int // its memory
	flags  Flags
	recent *list.Element // the script's element in cache.recent; nil if it was loaded with SCRIPT LOAD
	told   int           // value of the counter cache.told when this script was last replicated
}

// cache holds the compiled scripts by their SHA1.
type cache struct {
	engine *Engine
	bySHA  dense.Map[string, *compiled]
	recent *list.List // scripts that came with EVAL, the most recently used first
	last   *compiled  // the script found last, since it is often looked up again immediately
	bytes  int
	told   int // counts how often scripts cached by EVAL were sent to the replicas
}

func (c *cache) init() {
	c.bySHA.Clear()
	c.recent = list.New()
	c.last, c.bytes = nil, 0
}

// get returns the script with the given SHA1, in lower or upper case.
func (c *cache) get(sha []byte) *compiled {
	if c.last != nil && c.last.sha == string(sha) {
		return c.last
	}
	var lower [shaLen]byte
	if len(sha) != shaLen {
		return nil
	}
	for i, b := range sha {
		if b >= 'A' && b <= 'Z' {
			b |= 0x20
		}
		lower[i] = b
	}
	s := c.bySHA.Get(dense.View(lower[:]))
	if s != nil && s.recent != nil {
		c.recent.MoveToFront(s.recent)
		if c.told-s.told > maxEvaluated/2 {
			c.tell(s)
		}
	}
	c.last = s
	return s
}

// tell replicates script s by calling Engine.Learned. Replicas evict scripts in the order received,
// not in order of use, so a script that is still in use is replicated again before the replicas would
// evict it.
func (c *cache) tell(s *compiled) {
	if s.recent != nil {
		c.told++
		s.told = c.told
	}
	if c.engine.Learned != nil {
		c.engine.Learned(s.text, s.recent == nil)
	}
}

// evaluated returns the script for an EVAL of text, compiling and caching it if necessary. The second
// result is an error reply, or "" on success.
func (c *cache) evaluated(text []byte) (*compiled, string) {
	s, isNew, fail := c.add(text)
	if isNew {
		c.tell(s)
	}
	return s, fail
}

// loaded returns the script for a SCRIPT LOAD of text, compiling it if necessary, and exempts it from
// eviction. The second result is an error reply, or "" on success.
func (c *cache) loaded(text []byte) (*compiled, string) {
	s, _, fail := c.add(text)
	if s != nil && s.recent != nil {
		c.recent.Remove(s.recent)
		s.recent = nil
		c.tell(s)
	}
	return s, fail
}

// add returns the script with the given text, compiling and caching it if it is new. fail is an error
// reply, or "" on success.
func (c *cache) add(text []byte) (s *compiled, isNew bool, fail string) {
	digits := shaOf(text)
	if s := c.get(digits[:]); s != nil {
		return s, false, ""
	}
	if s, fail = c.engine.newCompiled(string(digits[:]), text); fail != "" {
		return nil, false, fail
	}
	c.bySHA.Put(s.sha, s)
	c.bytes += s.bytes
	s.recent = c.recent.PushFront(s)
	if c.recent.Len() > maxEvaluated {
		oldest := c.recent.Remove(c.recent.Back()).(*compiled)
		c.bySHA.Delete(oldest.sha)
		c.bytes -= oldest.bytes
		c.engine.Evicted++
	}
	return s, true, ""
}

// each calls visit for every cached script. Scripts from SCRIPT LOAD come first, with the argument
// stays set to true because they are never evicted. Scripts from EVAL follow, the least recently used
// first.
func (c *cache) each(visit func(text string, stays bool)) {
	for _, sha := range slices.Sorted(c.bySHA.Keys) {
		if s := c.bySHA.Get(sha); s.recent == nil {
			visit(s.text, true)
		}
	}
	for e := c.recent.Back(); e != nil; e = e.Prev() {
		visit(e.Value.(*compiled).text, false)
	}
}

// peek returns the cached script that req names by text or by SHA1, or nil. It never compiles a
// script.
func (c *cache) peek(req Request) *compiled {
	if req.BySHA {
		return c.get(req.Args[1])
	}
	digits := shaOf(req.Args[1])
	return c.get(digits[:])
}

func (e *Engine) newCompiled(sha string, text []byte) (*compiled, string) {
	flags, skip, fail := parseShebang(text)
	if fail != "" {
		return nil, "ERR " + fail
	}
	proto, err := e.compile(text[skip:], scriptChunk)
	switch {
	case err == errNoMemory:
		return nil, errMemory
	case err != nil:
		return nil, "ERR Error compiling script (new function): " + err.Error()
	}
	return &compiled{sha: sha, text: string(text), proto: proto, bytes: memoryOf(text, proto), flags: flags}, ""
}

// memoryOf estimates the bytes that a cached script or a library takes.
func memoryOf(text []byte, proto *lua.Prototype) int {
	const entry = 200 // its name, its struct, and its slots in the maps
	return entry + len(text) + proto.Bytes()
}

func shaOf(text []byte) (digits [shaLen]byte) {
	sum := sha1.Sum(text)
	hex.Encode(digits[:], sum[:])
	return digits
}
