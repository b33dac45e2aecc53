package command

import (
	"strings"
	"testing"
)

// A key that Keys misses escapes the ACL check, as the destination of a PFMERGE without sources would.
func TestKeysAtFixedPositionsAreFoundAtEveryLength(t *testing.T) {
	Each(func(c *Command) {
		for n := 2; n < 12; n++ {
			if c.First <= 0 || c.First >= n || !c.ArityOK(n) {
				continue
			}
			found := map[int]bool{}
			c.Keys(words(strings.Repeat("1 ", n)), func(i int, _ KeyFlags) { found[i] = true })
			last := c.Last
			if last < 0 {
				last += n
			}
			for i := c.First; i <= min(last, n-1); i += c.Step {
				if !found[i] {
					t.Errorf("%s with %d words: the key at %d is not found", c.Full, n, i)
				}
			}
		}
	})
}

func TestKeysIncludeTheLastOfSeveralDestinations(t *testing.T) {
	for line, want := range map[string]string{
		"GEORADIUS a 1 1 1 m STORE b STORE c":               "a b c",
		"GEORADIUS a 1 1 1 m STOREDIST store STORE c":       "a store c",
		"GEORADIUSBYMEMBER a x 1 m STOREDIST b STOREDIST c": "a b c",
		"SORT a STORE b STORE c":                            "a c",
	} {
		var keys []string
		args := words(line)
		Find(args).Keys(args, func(i int, _ KeyFlags) { keys = append(keys, string(args[i])) })
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("%s: got the keys %q, want %q", line, got, want)
		}
	}
}
