package redact

import (
	"strings"
	"testing"

	"holdfast/backend/command"
)

func TestWordsThatOthersMaySee(t *testing.T) {
	for request, want := range map[string]string{
		"AUTH secret":                                  "AUTH *",
		"AUTH user secret":                             "AUTH * *",
		"HELLO 3 AUTH user secret SETNAME me":          "HELLO 3 AUTH * * SETNAME me",
		"CONFIG SET requirepass secret maxmemory 1":    "CONFIG SET requirepass * maxmemory 1",
		"ACL SETUSER user on >secret":                  "ACL SETUSER * * *",
		"MIGRATE h 1 auth 0 9 AUTH secret KEYS auth k": "MIGRATE h 1 auth 0 9 AUTH * KEYS auth k",
		"MIGRATE h 1 k 0 9 COPY AUTH2 user secret":     "MIGRATE h 1 k 0 9 COPY AUTH2 * *",
		"SET auth secret":                              "SET auth secret",
	} {
		var args [][]byte
		for _, w := range strings.Fields(request) {
			args = append(args, []byte(w))
		}
		var got []string
		for i := range args {
			got = append(got, strings.ReplaceAll(string(Word(command.Find(args), args, i)), "(redacted)", "*"))
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%s: %s, want %s", request, text, want)
		}
	}
}
