package load

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"

	"holdfast/backend/resp"
)

// template is a sequence of commands that is encoded once and sent repeatedly. Only the digits of its keys
// are rewritten, which keeps the generator's CPU use low. One connection owns it.
type template struct {
	bytes    []byte
	commands []span
	next     int // index in commands of the command to send next
	key      func() uint64
}

// span is one command of a template.
type span struct {
	start, end int
	keys       []int // offsets in template.bytes of the command's random key numbers
}

// newTemplate encodes the list o.Ops o.Pipeline times in a row. A whole pipeline of commands is then
// one contiguous byte slice, unless it crosses the end of the template.
func newTemplate(o *Options, seed uint64) *template {
	t := &template{key: keySource(o, seed)}
	data := strings.Repeat("x", o.DataSize)
	for i := range len(o.Ops) * o.Pipeline {
		args := slices.Clone(o.Ops[i%len(o.Ops)].args)
		for j := range args {
			args[j] = strings.ReplaceAll(args[j], dataMark, data)
		}
		t.append(args)
	}
	return t
}

// keySource returns a function that draws the number of a key.
func keySource(o *Options, seed uint64) func() uint64 {
	rnd, keys := rand.New(rand.NewPCG(o.Seed, seed)), uint64(max(o.Keyspace, 1))
	if o.Skew > 0 {
		return rand.NewZipf(rnd, o.Skew, 1, keys-1).Uint64
	}
	return func() uint64 { return rnd.Uint64N(keys) }
}

func (t *template) append(args []string) {
	s := span{start: len(t.bytes)}
	t.bytes = resp.AppendCommand(t.bytes, args...)
	s.end = len(t.bytes)
	for at := s.start; ; at += keyWidth {
		i := bytes.Index(t.bytes[at:], []byte(keyMark))
		if i < 0 {
			break
		}
		at += i
		s.keys = append(s.keys, at)
	}
	t.commands = append(t.commands, s)
}

// take returns the bytes and the number of the next n commands, or of fewer at the end of the sequence. The
// bytes are valid until the next call.
func (t *template) take(n int) ([]byte, int) {
	n = min(n, len(t.commands)-t.next)
	batch := t.commands[t.next : t.next+n]
	t.next = (t.next + n) % len(t.commands)
	for i := range batch {
		for _, at := range batch[i].keys {
			t.writeKey(at)
		}
	}
	return t.bytes[batch[0].start:batch[n-1].end], n
}

func (t *template) writeKey(at int) {
	n := t.key()
	for i := at + keyWidth - 1; i >= at; i-- {
		t.bytes[i] = byte('0' + n%10)
		n /= 10
	}
}
