package servercheck

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/resp"
)

func TestHiddenCommands(t *testing.T) {
	checkHiddenCommands(t, redistest.Path(t))
	t.Run("newer servers", func(t *testing.T) {
		for _, path := range redistest.Newer(t) {
			checkHiddenCommands(t, path)
		}
	})
}

func checkHiddenCommands(t *testing.T, program string) {
	for _, names := range []string{"", "FLUSHALL", "CONFIG GETDEL KEYS", "COMMAND CONFIG FLUSHDB SHUTDOWN", "ACL EVAL", "ACL COMMAND"} {
		var args []string
		for i, name := range strings.Fields(names) {
			args = append(args, "--rename-command", name, strings.Repeat("x", i))
		}
		conn, err := client.Dial(t.Context(), redistest.StartProgram(t, program, args...).Addr, client.Options{})
		if err != nil {
			t.Fatal(err)
		}
		info, _ := conn.Do(t.Context(), "INFO")
		got, err := HiddenCommands(t.Context(), conn, resp.ParseInfo(info.Text))
		conn.Close()
		slices.Sort(got)
		if unknown := names == "ACL COMMAND"; unknown != (err != nil) || !unknown && strings.Join(got, " ") != names {
			t.Errorf("%s hides %q, but got %q, %v", program, names, got, err)
		}
	}
}
