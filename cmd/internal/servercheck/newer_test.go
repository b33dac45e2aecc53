package servercheck

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/acl"
	"holdfast/backend/client"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

// A newer server with default settings can move. A node accepts every directive that the server can
// write to its file, and an ACL rule for each of its commands and categories.
func TestNewerServers(t *testing.T) {
	for _, program := range redistest.Newer(t) {
		t.Run(program, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "redis.conf")
			if err := os.WriteFile(file, []byte("enable-debug-command yes\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			conn, err := client.Dial(t.Context(), redistest.StartProgram(t, program, file).Addr, client.Options{Timeout: testkit.Timeout})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			do := func(line string) []string {
				v, err := conn.Do(t.Context(), strings.Fields(line)...)
				if err != nil {
					t.Fatal(err)
				}
				return v.Strings()
			}
			f, err := Read(t.Context(), conn, 0)
			if err != nil {
				t.Fatal(err)
			}
			if got := printed(f); !strings.Contains(got, "can move") {
				t.Error(got)
			}
			do("DEBUG CONFIG-REWRITE-FORCE-ALL")
			if _, err := conf.Load[conf.NodeConfig](file, nil); err != nil {
				t.Error(err)
			}
			for prefix, query := range map[string]string{"+": "COMMAND LIST", "+@": "ACL CAT"} {
				for _, name := range do(query) {
					if _, err := acl.NewUsers().Set("u", []string{prefix + name}); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
}
