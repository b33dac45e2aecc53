package commands

// Effects holds the commands that are sent to replicas and the AOF instead of the request. Their
// arguments are copied, because they often point into the store. Only long arguments of the request
// itself are referenced without a copy.
type Effects struct {
	replace  bool
	result   bool   // see IsResult
	words    []byte // all arguments, one after the other
	ends     []int  // end offset of each argument in the words field
	counts   []int  // number of arguments of each command
	borrowed []borrowedWord
	scratch  [][]byte
}

// borrowedWord refers to an argument of the request instead of copying it into Effects.words.
type borrowedWord struct {
	index int // index in Effects.ends
	bytes []byte
}

// findLong returns the argument of request that occupies the same memory as word, or nil if it finds
// none. It does not search for a short word, which is cheaper to copy.
func findLong(word []byte, request [][]byte) []byte {
	const long, searched = 1 << 10, 32
	if len(word) < long {
		return nil
	}
	for _, arg := range request[:min(len(request), searched)] {
		if len(arg) == len(word) && &arg[0] == &word[0] {
			return arg
		}
	}
	return nil
}

func (e *Effects) reset() {
	if !e.replace {
		return
	}
	clear(e.borrowed)
	e.replace, e.result, e.borrowed = false, false, e.borrowed[:0]
	if cap(e.words) > 64<<10 { // release the memory of a large request
		e.words = nil
	}
	e.words, e.ends, e.counts = e.words[:0], e.ends[:0], e.counts[:0]
}

func (e *Effects) add(words, request [][]byte) {
	e.replace = true
	e.counts = append(e.counts, 0)
	e.extend(words, request)
}

// propagateMore appends arguments to the command that was last passed to Propagate.
func (c *Ctx) propagateMore(words ...[]byte) { c.effects.extend(words, c.Args) }

// extend appends words to the last command.
func (e *Effects) extend(words, request [][]byte) {
	for _, w := range words {
		if arg := findLong(w, request); arg != nil {
			e.borrowed = append(e.borrowed, borrowedWord{len(e.ends), arg})
		} else {
			e.words = append(e.words, w...)
		}
		e.ends = append(e.ends, len(e.words))
	}
	e.counts[len(e.counts)-1] += len(words)
}

// Replace reports whether the commands in e are replicated instead of the original request.
func (e *Effects) Replace() bool { return e.replace }

// IsResult reports whether the commands in e store a result without reading the keys from which it was computed.
func (e *Effects) IsResult() bool { return e.result }

// Each calls f for every command in order. The arguments are valid only during the call.
func (e *Effects) Each(f func(args [][]byte)) {
	word, from, borrowed := 0, 0, e.borrowed
	for _, n := range e.counts {
		e.scratch = e.scratch[:0]
		for range n {
			end := e.ends[word]
			arg := e.words[from:end:end]
			if len(borrowed) > 0 && borrowed[0].index == word {
				arg, borrowed = borrowed[0].bytes, borrowed[1:]
			}
			e.scratch = append(e.scratch, arg)
			from, word = end, word+1
		}
		f(e.scratch)
		clear(e.scratch)
	}
}
