package conf

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// With tls-group-ca the default of tls-auth-clients is optional, so "yes" needs a line.
func TestRewriteKeepsAuthClients(t *testing.T) {
	t.Chdir(t.TempDir())
	const ca = "tls-group-ca = \"ca.pem\"\n"
	for _, c := range []struct {
		text, flags, value string
		written            bool
	}{{ca, "", "optional", false}, {ca, "", "yes", true}, {"", "--tls-group-ca ca.pem", "yes", true}, {"", "", "yes", false}} {
		s, err := Load[NodeConfig](write(t, "node.toml", c.text), strings.Fields(c.flags))
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(s.Set(false, Pair{"tls-auth-clients", c.value}), s.Rewrite(false))
		text, _ := os.ReadFile("node.toml")
		if err != nil || strings.Contains(string(text), "tls-auth-clients = \""+c.value) != c.written {
			t.Errorf("%+v: got %q, %v", c, text, err)
		}
	}
}
