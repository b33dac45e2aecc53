package up

import (
	"io"
	"os"
	"strings"
	"testing"

	"holdfast/conf"
)

func TestSeveralProxiesReadFreshUnlessTheUserChooses(t *testing.T) {
	for flags, want := range map[string]string{
		"":                                  "session prefer-replica",
		"--proxies 2":                       "fresh prefer-replica",
		"--proxies 2 --read-policy master":  "fresh master",
		"--proxies 2 --consistency session": "session prefer-replica",
	} {
		o, err := Parse(append(strings.Fields(flags), "--dir", t.TempDir()))
		if err != nil {
			t.Fatal(err)
		}
		s, err := New(o, "holdfast", io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		proxy := s.parts[len(s.parts)-1]
		if err := os.Mkdir(proxy.Dir, 0o700); err != nil {
			t.Fatal(err)
		}
		args, err := proxy.withFreshDefault(proxy.Args)
		if err != nil {
			t.Fatal(err)
		}
		loaded, err := conf.Load[conf.ProxyConfig](conf.SplitFlags(args[1:]))
		if err != nil {
			t.Fatal(err)
		}
		if got := loaded.Config().Consistency + " " + loaded.Config().ReadPolicy; got != want {
			t.Errorf("%q: the reads are %q, want %q", flags, got, want)
		}
	}
}
