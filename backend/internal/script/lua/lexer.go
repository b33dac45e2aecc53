package lua

import (
	"fmt"
	"strings"
)

// lexer splits a script into tokens.
type lexer struct {
	source string // name of the script, as shown in error messages
	in     string
	at     int
	line   int

	now      lexeme
	ahead    lexeme // the lookahead token, if one was read
	isAhead  bool
	lastLine int    // line of the last consumed token
	read     []byte // text of the most recently read token, as shown in error messages
}

// lexeme is a token and its value.
type lexeme struct {
	kind token
	num  float64
	text string
}

// SyntaxError is a compilation error. Its text matches Lua 5.1.
type SyntaxError struct{ Text string }

func (e *SyntaxError) Error() string { return e.Text }

const noByte = -1 // end of input

func (l *lexer) peek() int {
	if l.at < len(l.in) {
		return int(l.in[l.at])
	}
	return noByte
}

// keep consumes the next byte and appends it to the current token.
func (l *lexer) keep() {
	if l.at < len(l.in) {
		l.read = append(l.read, l.in[l.at])
		l.at++
	}
}

// next advances to the next token.
func (l *lexer) next() {
	l.lastLine = l.line
	if l.isAhead {
		l.now, l.isAhead = l.ahead, false
		return
	}
	l.now = l.scan()
}

// look returns the token after the current one.
func (l *lexer) look() token {
	if !l.isAhead {
		l.ahead, l.isAhead = l.scan(), true
	}
	return l.ahead.kind
}

// fail ends the compilation. near is the token that the error is about, 0 for none.
func (l *lexer) fail(text string, near token) {
	text = fmt.Sprintf("%s:%d: %s", l.source, l.line, text)
	if near != 0 {
		text += " near '" + l.shown(near) + "'"
	}
	panic(stopped{&SyntaxError{text}})
}

func (l *lexer) shown(t token) string {
	switch t {
	case tokenName, tokenString, tokenNumber:
		text, _, _ := strings.Cut(string(l.read), "\x00") // C strings end at a NUL byte
		return text
	}
	return t.String()
}

// newline consumes a line ending of one or two bytes.
func (l *lexer) newline() {
	first := l.in[l.at]
	l.at++
	if l.at < len(l.in) && (l.in[l.at] == '\n' || l.in[l.at] == '\r') && l.in[l.at] != first {
		l.at++
	}
	l.line++
}

func (l *lexer) scan() lexeme {
	l.read = l.read[:0]
	for {
		switch c := l.peek(); {
		case c == '\n' || c == '\r':
			l.newline()
		case c == ' ' || c == '\t' || c == '\v' || c == '\f':
			l.at++
		case c == '-':
			l.at++
			if l.peek() != '-' {
				return plain('-')
			}
			l.at++
			l.comment()
		default:
			return l.symbol(c)
		}
	}
}

func plain(t token) lexeme { return lexeme{kind: t} }

func (l *lexer) comment() {
	level := -1
	if l.peek() == '[' {
		level = l.bracket('[')
	}
	if level >= 0 {
		l.long(level, "comment")
	} else {
		for c := l.peek(); c != '\n' && c != '\r' && c != noByte; c = l.peek() {
			l.at++
		}
	}
	l.read = l.read[:0]
}

// symbol reads a token that is neither a comment nor a minus.
func (l *lexer) symbol(c int) lexeme {
	double := func(second int, both token) lexeme {
		l.at++
		if l.peek() != second {
			return plain(token(c))
		}
		l.at++
		return plain(both)
	}
	switch {
	case c == noByte:
		return plain(tokenEnd0)
	case c == '[':
		level := l.bracket('[')
		if level >= 0 {
			return l.long(level, "string")
		}
		if level < -1 {
			l.fail("invalid long string delimiter", tokenString)
		}
		return plain('[')
	case c == '=':
		return double('=', tokenEqual)
	case c == '<':
		return double('=', tokenLessEqual)
	case c == '>':
		return double('=', tokenGreaterEqual)
	case c == '~':
		return double('=', tokenUnequal)
	case c == '"' || c == '\'':
		return l.quoted(c)
	case c == '.':
		l.keep()
		if l.peek() == '.' {
			l.keep()
			if l.peek() != '.' {
				return plain(tokenConcat)
			}
			l.at++
			return plain(tokenDots)
		}
		if !isDigit(l.peek()) {
			return plain('.')
		}
		return l.number()
	case isDigit(c):
		return l.number()
	case isNameStart(c):
		return l.word()
	}
	l.at++
	return plain(token(c))
}

func isDigit(c int) bool     { return '0' <= c && c <= '9' }
func isNameStart(c int) bool { return c == '_' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' }
func isNameByte(c byte) bool { return isNameStart(int(c)) || isDigit(int(c)) }

func (l *lexer) word() lexeme {
	from := l.at
	for l.at < len(l.in) && isNameByte(l.in[l.at]) {
		l.at++
	}
	text := l.in[from:l.at]
	l.read = append(l.read, text...)
	if t, is := reserved[text]; is {
		return plain(t)
	}
	return lexeme{kind: tokenName, text: text}
}

func (l *lexer) number() lexeme {
	for isDigit(l.peek()) || l.peek() == '.' {
		l.keep()
	}
	if c := l.peek(); c == 'e' || c == 'E' {
		l.keep()
		if c := l.peek(); c == '+' || c == '-' {
			l.keep()
		}
	}
	for c := l.peek(); c != noByte && isNameByte(byte(c)); c = l.peek() {
		l.keep()
	}
	n, ok := ParseNumber(string(l.read))
	if !ok {
		l.fail("malformed number", tokenNumber)
	}
	return lexeme{kind: tokenNumber, num: n}
}

// bracket reads a long bracket such as [==[ or ]==] and returns its level, the number of = signs. If
// the second bracket is missing, it stops there and returns -1 - level.
func (l *lexer) bracket(c int) int {
	l.keep()
	level := 0
	for l.peek() == '=' {
		l.keep()
		level++
	}
	if l.peek() == c {
		return level
	}
	return -level - 1
}

// long reads a long string or comment, such as [==[text]==], through its closing bracket. level is the
// number of = signs in the brackets.
func (l *lexer) long(level int, what string) lexeme {
	l.keep()
	if c := l.peek(); c == '\n' || c == '\r' {
		l.newline()
	}
	for {
		switch c := l.peek(); c {
		case noByte:
			l.fail("unfinished long "+what, tokenEnd0)
		case '[':
			if l.bracket('[') == level {
				l.keep()
				if level == 0 {
					l.fail("nesting of [[...]] is deprecated", '[')
				}
			}
		case ']':
			if l.bracket(']') == level {
				l.keep()
				text := string(l.read[2+level : len(l.read)-2-level])
				return lexeme{kind: tokenString, text: text}
			}
		case '\n', '\r':
			l.newline()
			l.read = append(l.read, '\n')
		default:
			l.keep()
		}
	}
}

var escapes = map[int]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

func (l *lexer) quoted(quote int) lexeme {
	l.keep()
	for c := l.peek(); c != quote; c = l.peek() {
		switch c {
		case noByte:
			l.fail("unfinished string", tokenEnd0)
		case '\n', '\r':
			l.fail("unfinished string", tokenString)
		case '\\':
			l.at++
			l.escape()
		default:
			l.keep()
		}
	}
	l.keep()
	return lexeme{kind: tokenString, text: string(l.read[1 : len(l.read)-1])}
}

func (l *lexer) escape() {
	c := l.peek()
	b, known := escapes[c]
	switch {
	case known:
		l.read = append(l.read, b)
		l.at++
	case c == '\n' || c == '\r':
		l.newline()
		l.read = append(l.read, '\n')
	case isDigit(c):
		n := 0
		for i := 0; i < 3 && isDigit(l.peek()); i++ {
			n = 10*n + l.peek() - '0'
			l.at++
		}
		if n > 255 {
			l.fail("escape sequence too large", tokenString)
		}
		l.read = append(l.read, byte(n))
	default: // any other escaped character stands for itself; the caller detects the end of input
		l.keep()
	}
}
