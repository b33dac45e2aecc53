package conf

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestProxyWithAToken(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOLDFAST_JOIN", "hf1_variable")
	for name, text := range map[string]string{"token": "hf1_file\n", "empty": "\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for flags, want := range map[string]string{
		"":                                      "hf1_variable fresh []",
		"--join hf1_flag --read-policy nearest": "hf1_flag fresh []",
		"--join-file token --consistency session": "hf1_file session []",
		"--join-file token --join hf1_flag":       "cannot be combined with join",
		"--join-file empty":                       "empty is empty",
		"--join-file missing":                     "no such file",
		"--sentinels 127.0.0.1:1":                 "sentinels: cannot be combined with join",
		"--requirepass x":                         "requirepass: cannot be combined with join",
		"--tls-group-ca ca.pem":                   "tls-group-ca: cannot be combined with join",
	} {
		s, err := New[ProxyConfig](strings.Fields(flags)...)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintln(s.Config().Join, s.Config().Consistency, s.Warnings())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", flags, got, want)
		}
	}
}
