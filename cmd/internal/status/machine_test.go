package status

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/cmd/internal/serve"
	"holdfast/conf"
)

// A machine of `holdfast serve` must run its proxy. Elsewhere the proxy of a file counts only if it listens.
func TestOwnProxyIsAsked(t *testing.T) {
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { hung.Close() })
	hungPort, closedPort := hung.Addr().(*net.TCPAddr).Port, freeport.Port(t)
	for name, c := range map[string]struct {
		port          int
		byFile, fails bool
	}{
		"serve, hung": {hungPort, false, true}, "serve, stopped": {closedPort, false, true},
		"a file, hung": {hungPort, true, true}, "a file, stopped": {closedPort, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := Options{Dir: t.TempDir(), DirGiven: !c.byFile, FileGiven: c.byFile}
			o.File = serve.File(o.Dir, conf.Proxy)
			text := fmt.Sprintf("port = %d\ngroup = \"g\"\nsentinels = [\"127.0.0.1:%d\"]\n", c.port, closedPort)
			if err := os.MkdirAll(filepath.Dir(o.File), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(o.File, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			target, err := o.locate()
			if err != nil {
				t.Fatal(err)
			}
			if got := askGroup(t.Context(), target).Proxies; c.fails != (len(got) == 1) || c.fails && got[0].Err == nil {
				t.Errorf("%+v", got)
			}
		})
	}
}
