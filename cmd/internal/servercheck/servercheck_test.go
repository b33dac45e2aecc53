package servercheck

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

func printed(f *Facts) string {
	var out strings.Builder
	Assess(f).Print(&out)
	return out.String()
}

func TestVerdicts(t *testing.T) {
	const can, cannot, incomplete = "can move", "cannot move", "is incomplete"
	info := func(name, value string) func(*Facts) { return func(f *Facts) { f.Info[name] = value } }
	setting := func(name, value string) func(*Facts) {
		return func(f *Facts) { f.Settings = map[string]string{name: value} }
	}
	user := func(rules string) func(*Facts) {
		return func(f *Facts) { f.Users = []string{"user u >hunter2 " + rules} }
	}
	for _, c := range []struct {
		change        func(*Facts)
		verdict, says string
	}{
		{info("valkey_version", "9.1.4"), can, "Valkey 9.1.4"},
		{info("valkey_version", "9.2.0"), incomplete, "Valkey up to 9.1"},
		{info("redis_version", "8.10.0"), incomplete, "Redis up to 8.8"},
		{info("redis_version", "8.12.0"), incomplete, "sets with expiring members"},
		{info("cmdstat_himport|set", "calls=1"), cannot, "HIMPORT SET is not supported"},
		{info("garnet_version", "1.0"), incomplete, "Garnet"},
		{info("server_mode", "cluster"), cannot, "--cluster"},
		{info("role", "slave"), can, "check the master"},
		{info("used_memory_dataset", "107374182400"), cannot, "100.0 GiB"},
		{info("cmdstat_JSON.GET", "calls=7,failed_calls=2"), cannot, "JSON.GET is not supported (5 calls)"},
		{info("cmdstat_JSON.GET", "calls=2,failed_calls=2"), can, "1 command in use"},
		{info("cmdstat_FT._LIST", "calls=1"), can, "2 commands"},
		{info("cmdstat_hotkeys|get", "calls=1"), can, "HOTKEYS GET"},
		{info("cmdstat_get", "calls=0"), can, "no ordinary reads"},
		{setting("maxmemory-policy", "allkeys-lrm"), can, "allkeys-lru"},
		{setting("maxmemory-policy", "other"), cannot, "maxmemory-policy is refused"},
		{setting("notify-keyspace-events", "Ko"), cannot, `uses "K"`},
		{setting("tls-auth-clients-user", "URI"), cannot, "tls-auth-clients-user"},
		{setting("tls-auth-clients-user", "off"), can, "1 setting"},
		{setting("hash-seed", "hunter2"), can, "ignored: hash-seed"},
		{setting("vendor-token", "hunter2"), can, "vendor-token is unknown"},
		{user("alldbs +@json"), can, "+@json is ignored"},
		{user("db=1"), cannot, "key patterns"},
		{func(f *Facts) { f.Modules = modulesIn("module:name=bf,ver=1\r\nmodule:name=lua\r\n") }, can, "module bf"},
		{func(f *Facts) { f.Indexes = []string{"books"} }, cannot, `index "books"`},
		{func(f *Facts) { f.Types = map[string]Keys{"array": {2, "a\n", 3}} }, cannot, `2 keys, such as "a\n" in database 3`},
	} {
		f := &Facts{Info: resp.Info{"redis_version": "8.8.1", "cmdstat_get": "calls=1"}}
		c.change(f)
		if got := printed(f); !strings.Contains(got, c.verdict) || !strings.Contains(got, c.says) || strings.Contains(got, "hunter2") {
			t.Errorf("want %q, %q and no secret in:\n%s", c.verdict, c.says, got)
		}
	}
}

// The check needs only the documented permissions, none of which can change anything. Each missing
// permission makes it incomplete.
func TestReadServer(t *testing.T) {
	testkit.Slow(t)
	server := redistest.Start(t, "--enable-debug-command", "yes")
	dial := func(user, password string) *client.Conn {
		conn, err := client.Dial(t.Context(), server.Addr, client.Options{User: user, Password: password, Timeout: testkit.Timeout})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	admin := dial("", "")
	do := func(line string) {
		if _, err := admin.Do(t.Context(), strings.Fields(line)...); err != nil {
			t.Fatal(err)
		}
	}
	do("DEBUG POPULATE 1000")
	do("SELECT 11")
	do("HSET h f v")
	for _, c := range []struct {
		rule    string
		maxKeys uint64
		gap     string
	}{
		{"", 0, ""}, {"", 1001, ""}, {"", 1000, "--max-keys"}, {"-config", 0, "CONFIG GET"}, {"-acl", 0, "ACL LIST"},
		{"-select", 0, "SELECT 11"}, {"-scan", 0, "SCAN"}, {"resetkeys", 0, "TYPE"},
	} {
		do("ACL SETUSER check reset on >p %R~* +info +config|get +acl|list +select +scan +type " + c.rule)
		f, err := Read(t.Context(), dial("check", "p"), c.maxKeys)
		if err != nil {
			t.Fatal(err)
		}
		want := []string{"1001 keys (hash 1, string 1000)", "2 users", "can move"}
		if c.gap != "" {
			want = []string{c.gap, "is incomplete"}
		}
		got := printed(f)
		if slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(got, text) }) {
			t.Errorf("%+v: want %q in:\n%s", c, want, got)
		}
	}
}
