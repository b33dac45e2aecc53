package repl

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"holdfast/backend/resp"
)

func TestPaddingReplacesOnlyMessages(t *testing.T) {
	command := func(words ...string) string { return string(resp.AppendCommand(nil, words...)) }
	filler := func(size int) string { return strings.Repeat(" ", size-len(fillerRecord)) + fillerRecord }
	message := command("PUBLISH", "channel", "text")
	messages := []string{message, command("spublish", "c", "m"), command("Publish", "", ""), command("PUBLISH", "c", strings.Repeat("m", 20_000))}
	for name, around := range map[string][2]string{
		"nothing":                   {},
		"writes":                    {command("SET", "k", "v"), command("DEL", "publish")},
		"a transaction":             {command("MULTI") + command("INCR", "n"), command("PING", "hf:mark:aa:1::1") + execCommand},
		"fillers":                   {filler(5000), filler(30)},
		"empty lines":               {"\n\r\n", "\n"},
		"values that are a message": {command("SET", "k", message), command("SET", message, strings.Repeat(message, 500))},
	} {
		t.Run(name, func(t *testing.T) {
			for _, m := range messages {
				stream, want := around[0]+m+m+around[1], around[0]+filler(len(m))+filler(len(m))+around[1]
				if err := iotest.TestReader(padMessages(iotest.OneByteReader(strings.NewReader(stream))), []byte(want)); err != nil {
					t.Errorf("%.40q: %.200v", m, err)
				}
			}
		})
	}
}

// The backlog may drop its reader at any byte. That must neither pass for the end, nor let a message through.
func TestPaddingReportsABrokenStream(t *testing.T) {
	stream := string(resp.AppendCommand(resp.AppendCommand(nil, "SET", "k", "v"), "PUBLISH", "channel", "private"))
	for size := range len(stream) {
		got, err := io.ReadAll(padMessages(io.MultiReader(strings.NewReader(stream[:size]), iotest.ErrReader(io.ErrUnexpectedEOF))))
		if !errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(string(got), "channel") {
			t.Errorf("after %d bytes: %q, %v", size, got, err)
		}
	}
}
