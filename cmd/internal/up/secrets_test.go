package up

import (
	"os"
	"strings"
	"testing"
)

func TestFlagsOverrideThePasswordFileVariable(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"variable", "flag"} {
		if err := os.WriteFile(name, []byte("from-"+name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOLDFAST_PASSWORD_FILE", "variable")
	for flags, want := range map[string]string{"": "from-variable", "--password typed": "typed", "--password-file flag": "from-flag"} {
		o, err := Parse(strings.Fields(flags))
		if got := o.clientPassword(); err != nil || got != want {
			t.Errorf("%q: the password is %q, want %q: %v", flags, got, want, err)
		}
	}
}
