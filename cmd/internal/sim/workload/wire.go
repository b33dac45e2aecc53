package workload

import (
	"crypto/sha1"
	"fmt"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// The history has short forms of what is sent: "v7*500" stands for 500 repetitions of itself, each with a comma, and
// "swap-3" for the source or the digest of a script.

const null = "nil"

func expand(word string) string {
	if n := repetitions(word); n > 0 {
		return strings.Repeat(word+",", n)
	}
	return word
}

func repetitions(word string) int {
	_, count, _ := strings.Cut(word, "*")
	n, _ := strconv.Atoi(count)
	return n
}

func shorten(text string) string {
	word, _, long := strings.Cut(text, ",")
	if n := repetitions(word); text == "" || (long || n > 0) && (len(text) != n*(len(word)+1) || text != expand(word)) {
		return fmt.Sprintf("damaged(%.20q, %d bytes)", text, len(text))
	}
	return word
}

// scriptSource returns a script that sets a key and returns its old value. Each name gives another digest.
func scriptSource(name string) string {
	return "local old = redis.call('GET', KEYS[1]) redis.call('SET', KEYS[1], ARGV[1]) return old -- " + name
}

func scriptDigest(name string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(scriptSource(name)))) }

func appendOperation(b []byte, o *operation) []byte {
	if !o.isTransaction() {
		return appendCommand(b, o.commands[0])
	}
	b = resp.AppendCommand(b, "MULTI")
	for _, c := range o.commands {
		b = appendCommand(b, c)
	}
	return resp.AppendCommand(b, "EXEC")
}

func appendCommand(b []byte, c command) []byte {
	words := make([]string, len(c))
	for i, word := range c {
		words[i] = expand(word)
	}
	switch c[0] {
	case "EVAL":
		words[1] = scriptSource(c[1])
	case "EVALSHA":
		words[1] = scriptDigest(c[1])
	case "SCRIPT":
		words[2] = scriptSource(c[2])
	}
	return resp.AppendCommand(b, words...)
}

// render returns a reply as text. A null shows whether the connection has kept its version of the protocol.
func render(v resp.Value, resp3 bool) string {
	switch {
	case v.Null && resp3 != (v.Kind == '_'):
		return "nil of the other protocol"
	case v.Null:
		return null
	case v.Kind == '$':
		return shorten(v.Text)
	case v.Kind == ':':
		return integer(int(v.Int))
	case v.Kind == '*' || v.Kind == '>' || v.Kind == '%':
		var elements []string
		for _, e := range v.Elems {
			elements = append(elements, render(e, resp3))
		}
		return array(elements...)
	}
	return string(v.Kind) + v.Text
}

func integer(n int) string { return ":" + strconv.Itoa(n) }

func array(elements ...string) string { return "[" + strings.Join(elements, " ") + "]" }
