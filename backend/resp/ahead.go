package resp

// Ahead previews the pipelined requests in buf without consuming or validating them. From each request
// it appends the argument at index "which" to the slice "words", up to that slice's capacity. It skips
// an argument that equals the previous one. The results point into buf. n is the number of bytes
// examined, or len(buf) if Ahead reached a request that is incomplete or that the glance function
// cannot parse.
func Ahead(buf []byte, which int, words [][]byte) (_ [][]byte, n int) {
	for left := cap(words) - len(words); left > 0 && n < len(buf); left-- {
		word, size := glance(buf[n:], which)
		if size == 0 {
			return words, len(buf)
		}
		n += size
		if last := len(words) - 1; word != nil && (last < 0 || string(words[last]) != string(word)) {
			words = append(words, word)
		}
	}
	return words, n
}

// glance returns one argument of the first request in b, and the request's length in bytes. The
// parameter "which" is the argument's index; word is nil if the request has too few arguments. The
// length is 0 if the request is incomplete or exceeds 999 arguments or 999 bytes per argument.
func glance(b []byte, which int) (word []byte, n int) {
	count, n := number(b, '*')
	if n == 0 {
		return nil, 0
	}
	for i := range count {
		size, head := shortHead(b[n:])
		end := n + head + size
		if head == 0 || end+2 > len(b) {
			return nil, 0
		}
		if i == which {
			word = b[n+head : end]
		}
		n = end + 2
	}
	return word, n
}
