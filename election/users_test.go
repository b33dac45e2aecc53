package election

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/consensus/memnet"
)

// connect connects to an address, and logs in unless the user is empty. The password of every user is p.
func connect(t *testing.T, addr, user string) func(words ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute*patience)
	t.Cleanup(cancel)
	o := client.Options{}
	if user != "" {
		o = client.Options{User: user, Password: "p"}
	}
	conn, err := client.Dial(ctx, addr, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return func(words ...string) string {
		if len(words) == 1 {
			words = strings.Fields(words[0])
		}
		v, err := conn.Do(ctx, words...)
		if err != nil {
			return err.Error()
		}
		return show(v)
	}
}

// people are users for clients, for other sentinels and proxies, and some more.
var people = map[string]string{
	// The users that Redis's documentation gives to clients and to other sentinels.
	"client": "allchannels +multi +info +ping +subscribe +psubscribe -@all +auth +client|getname +client|id +client|setname +command +hello +ping +role " +
		"+sentinel|get-master-addr-by-name +sentinel|master +sentinel|myid +sentinel|replicas +sentinel|sentinels +sentinel|masters",
	"peer":     "+@holdfast +ping +sentinel|raft",
	"careful":  "+@all -@dangerous allchannels",
	"listener": "+subscribe +psubscribe +reset &+switch-* &+odown",
	"nobody":   "",
}

func TestUsersMay(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, quiet)
	c.stable()
	addr := c.sentinels["s1"].Addr()
	admin, as := connect(t, addr, ""), map[string]func(...string) string{}
	for name, rules := range people {
		if got := admin("ACL SETUSER " + name + " on >p " + rules); got != "OK" {
			t.Fatalf("%s: %s", name, got)
		}
		as[name] = connect(t, addr, name)
	}
	for _, r := range []struct{ request, command, may string }{
		{"PING", "ping", "client peer careful"},
		{"INFO", "info", ""},
		{"ROLE", "role", "client"},
		{"COMMAND COUNT", "command|count", "client careful"},
		{"CLIENT ID", "client|id", "client careful"},
		{"CLIENT SETNAME x", "client|setname", "client careful"},
		{"CLIENT LIST", "client|list", ""},
		{"CLIENT KILL ID 0", "client|kill", ""},
		{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "sentinel|get-master-addr-by-name", "client"},
		{"SENTINEL MASTERS", "sentinel|masters", "client"},
		{"SENTINEL replicas mymaster", "sentinel|replicas", "client"},
		{"SENTINEL SLAVES mymaster", "sentinel|slaves", ""},
		{"SENTINEL CKQUORUM mymaster", "sentinel|ckquorum", ""},
		{"SENTINEL SET mymaster quorum 2", "sentinel|set", ""},
		{"SENTINEL FAILOVER mymaster", "sentinel|failover", ""},
		{"SENTINEL CONFIG GET *", "sentinel|config", ""},
		{"SENTINEL RAFT LIST", "sentinel|raft", "peer"},
		{"SENTINEL HELP", "sentinel|help", ""},
		{"HOLDFAST HELLO 1", "holdfast|hello", "peer"},
		{"HOLDFAST REPORT {", "holdfast|report", "peer"},
		{"HOLDFAST FAILOVERS mymaster", "holdfast|failovers", "peer"},
		{"HOLDFAST INTRODUCE", "", "client peer careful listener nobody"},
		{"ACL WHOAMI", "acl|whoami", "careful"},
		{"ACL LIST", "acl|list", ""},
		{"ACL SETUSER nobody +@all", "acl|setuser", ""},
		{"SHUTDOWN no", "shutdown", ""},
	} {
		for name, do := range as {
			got, want := do(r.request), "NOPERM User "+name+" has no permissions to run the '"+r.command+"' command"
			if may := strings.Contains(" "+r.may+" ", " "+name+" "); may == strings.HasPrefix(got, "NOPERM") || !may && got != want {
				t.Errorf("%s as %s, who may %v:\n got %s\nwant %s", r.request, name, may, got, want)
			}
		}
	}
	for request, want := range map[string]string{
		"SUBSCRIBE +switch-master +sdown": "NOPERM No permissions to access a channel",
		"PSUBSCRIBE *":                    "NOPERM No permissions to access a channel",
		"PSUBSCRIBE +switch-*":            "psubscribe +switch-* 1",
		"SUBSCRIBE +switch-master":        "subscribe +switch-master 2",
	} {
		if got := connect(t, addr, "listener")(request); !strings.HasPrefix(got, strings.TrimRight(want, " 12")) {
			t.Errorf("%s: %s, want %s", request, got, want)
		}
	}
}

// A change reaches the connections that a user has.
func TestChangedUsersAreConnected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, quiet, func(c *cluster) {
		before := c.adjust
		c.adjust = func(cfg *conf.SentinelConfig) { before(cfg); cfg.ACLLogMaxLen = 10 }
	})
	c.stable()
	addr := c.sentinels["s1"].Addr()
	admin := connect(t, addr, "")
	admin("ACL SETUSER alice on >p +ping +subscribe &a &b +client|info")
	alice, listener, harmless := connect(t, addr, "alice"), connect(t, addr, "alice"), connect(t, addr, "alice")
	want := func(got, want string) {
		t.Helper()
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
	want(alice("PING"), "^PONG$")
	want(alice("CLIENT INFO"), " user=alice ")
	want(listener("SUBSCRIBE a"), "^subscribe a 1$")
	want(harmless("SUBSCRIBE b"), "^subscribe b 1$")
	want(admin("ACL SETUSER alice -ping resetchannels &b"), "^OK$")
	want(alice("PING"), "^NOPERM User alice has no permissions to run the 'ping' command$")
	want(listener("PING"), "client: ")
	want(harmless("SUBSCRIBE b"), "^subscribe b 1$")
	want(admin("ACL LOG 1"), "^count \\d+ reason command context toplevel object ping username alice age-seconds .* client-info id=.* user=alice ")
	want(admin("CLIENT KILL USER nosuch"), "^ERR No such user 'nosuch'$")
	want(admin("CLIENT KILL USER alice"), "^2$")
	want(alice("PING"), "client: ")

	admin("ACL SETUSER bob on >p +@all allchannels")
	bob := connect(t, addr, "bob")
	want(bob("ACL WHOAMI"), "^bob$")
	want(bob("RESET"), "^RESET$")
	want(bob("ACL WHOAMI"), "^default$")
	want(bob("HELLO 3 AUTH bob x"), "^WRONGPASS ")
	want(bob("AUTH bob p"), "^OK$")
	want(admin("ACL DELUSER alice bob carol"), "^2$")
	want(bob("PING"), "client: ")

	want(admin("ACL SETUSER default off"), "^OK$")
	want(admin("PING"), "^PONG$") // the connection stays logged in
	want(connect(t, addr, "")("PING"), "^NOAUTH Authentication required.$")
	want(connect(t, addr, "")("HELLO 3"), "^NOAUTH HELLO must be called")
	c.printed("s1", "ACL rejects the credentials that it uses for other sentinels")
}

// Sentinels whose clients and peers are users with few rights do their work.
func TestSentinelsAsUsers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, func(c *cluster) {
		c.adjust = func(cfg *conf.SentinelConfig) {
			cfg.Users = []string{"default off", "peer on >p " + people["peer"], "client on >p " + people["client"]}
			cfg.SentinelUser, cfg.SentinelPass = "peer", "p"
		}
	})
	top := c.whole(2)
	ask := connect(t, c.sentinels["s2"].Addr(), "client")
	host, port, _ := net.SplitHostPort(top.Master.Addr)
	if got := ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"); got != host+" "+port {
		t.Errorf("the master is %s", got)
	}
	c.nodes.nodes[top.Master.Addr].kill()
	testkit.Eventually(t, "the clients to hear of another master", func() bool {
		return ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster") != host+" "+port
	})
}

// alone starts one sentinel with a file, or returns why it does not start.
func alone(t *testing.T, file string) (s *Sentinel, log *logBuffer, err error) {
	t.Helper()
	settings, err := conf.Load[conf.SentinelConfig](file, nil)
	if err != nil {
		return nil, nil, err
	}
	log = new(logBuffer)
	if s, err = New(settings, slog.New(slog.NewTextHandler(log, nil))); err != nil {
		return nil, nil, err
	}
	s.network = memnet.New[consensus.Greeting]()
	if err := s.Start(); err != nil {
		return nil, nil, err
	}
	t.Cleanup(func() { s.Close() })
	return s, log, nil
}

// inFiles runs a test with a sentinel.conf and with a sentinel.toml. write puts lines of users into the file.
func inFiles(t *testing.T, test func(t *testing.T, file string, write func(password string, users ...string))) {
	for _, name := range []string{"sentinel.conf", "sentinel.toml"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := filepath.Join(dir, name)
			test(t, file, func(password string, users ...string) {
				text := fmt.Sprintf("port 0\ndir %s\nsentinel raft-single yes\nrequirepass %q\n", dir, password)
				for _, u := range users {
					text += "user " + u + "\n"
				}
				if name == "sentinel.toml" {
					text = fmt.Sprintf("port = 0\ndir = %q\nrequirepass = %q\nuser = [%s]\n[raft]\nsingle = true\n", dir, password, quotedList(users))
				}
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func quotedList(all []string) string {
	var out []string
	for _, s := range all {
		out = append(out, fmt.Sprintf("%q", s))
	}
	return strings.Join(out, ", ")
}

// SENTINEL FLUSHCONFIG keeps the users in the file.
func TestUsersAreKept(t *testing.T) {
	inFiles(t, func(t *testing.T, file string, write func(string, ...string)) {
		write("p", "alice on >p +ping")
		s, _, err := alone(t, file)
		if err != nil {
			t.Fatal(err)
		}
		admin := connect(t, s.Addr(), "default")
		for _, request := range []string{"ACL SETUSER bob on >p (+@all ~a) +sentinel|masters &a*", "ACL SETUSER alice -ping", "SENTINEL FLUSHCONFIG"} {
			if got := admin(request); got != "OK" {
				t.Fatalf("%s: %s", request, got)
			}
		}
		before := admin("ACL LIST")
		s.Close()
		if s, _, err = alone(t, file); err != nil {
			t.Fatal(err)
		}
		admin = connect(t, s.Addr(), "default")
		if got := admin("ACL LIST"); got != before || !strings.Contains(got, "user bob on") {
			t.Errorf("after the restart\n got %s\nwant %s", got, before)
		}
		// Without a password for the default user the next start asks for none, and other sentinels still get it.
		admin("ACL SETUSER default nopass")
		if got := admin("SENTINEL FLUSHCONFIG"); got != "OK" {
			t.Fatal(got)
		}
		s.Close()
		if s, _, err = alone(t, file); err != nil {
			t.Fatal(err)
		}
		if got := connect(t, s.Addr(), "")("SENTINEL CONFIG GET sentinel-pass"); got != "sentinel-pass p" {
			t.Errorf("the password for other sentinels: %s", got)
		}
	})
}

// Users and passwords that have changed in the file count once it is read again, and nothing else changes.
func TestUsersAreReadAgain(t *testing.T) {
	inFiles(t, func(t *testing.T, file string, write func(string, ...string)) {
		write("p", "alice on >p +ping", "bob on >p +ping")
		s, log, err := alone(t, file)
		if err != nil {
			t.Fatal(err)
		}
		admin, alice, bob := connect(t, s.Addr(), "default"), connect(t, s.Addr(), "alice"), connect(t, s.Addr(), "bob")
		admin("ACL SETUSER carol on >p +ping")
		write("new", "alice on >p +role", "dora on >p +nosuch")
		s.Reread()
		if text := log.String(); !strings.Contains(text, "nothing was changed: Error in user declaration '+nosuch'") || alice("PING") != "PONG" {
			t.Errorf("a file with a mistake: %s", text)
		}
		write("new", "alice on >p +role", "dora on >p +ping")
		s.Reread()
		for name, got := range map[string]string{
			"alice": alice("PING"), "bob": bob("PING"), "carol": connect(t, s.Addr(), "carol")("PING"), "dora": connect(t, s.Addr(), "dora")("PING"),
			"default": connect(t, s.Addr(), "")("AUTH new"),
		} {
			want := map[string]string{"alice": "NOPERM ", "bob": "client: ", "carol": "PONG", "dora": "PONG", "default": "OK"}[name]
			if !strings.HasPrefix(got, want) {
				t.Errorf("%s got %q, want %q", name, got, want)
			}
		}
	})
}

// Files of earlier releases, and of redis-sentinel, may have a line for everybody beside the password. The password counts.
func TestOpenLineBesidePassword(t *testing.T) {
	inFiles(t, func(t *testing.T, file string, write func(string, ...string)) {
		write("p", "default on nopass ~* &* +@all")
		s, _, err := alone(t, file)
		if err != nil {
			t.Fatal(err)
		}
		if got := connect(t, s.Addr(), "")("PING"); got != "NOAUTH Authentication required." {
			t.Errorf("without the password: %s", got)
		}
	})
}

// ACL SAVE and ACL LOAD work with the ACL file.
func TestACLFileOfASentinel(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, users := filepath.Join(dir, "sentinel.conf"), filepath.Join(dir, "users.acl")
	for name, text := range map[string]string{file: "port 0\ndir " + dir + "\nsentinel raft-single yes\naclfile users.acl\n", users: "user alice on >p +ping\nuser alice on\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := alone(t, file); err == nil || !strings.Contains(err.Error(), "Duplicate user 'alice' found on line 2") {
		t.Errorf("a wrong file: %v", err)
	}
	if err := os.WriteFile(users, []byte("user alice on >p +ping\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, log, err := alone(t, file)
	if err != nil {
		t.Fatal(err)
	}
	admin, alice := connect(t, s.Addr(), ""), connect(t, s.Addr(), "alice")
	admin("ACL SETUSER bob on >p +ping")
	if got := admin("SENTINEL FLUSHCONFIG"); got != "OK" || !strings.Contains(log.String(), "Run ACL SAVE to save them") {
		t.Errorf("%s, and the log has\n%s", got, log)
	}
	for _, request := range []string{"ACL SAVE", "ACL LOAD"} {
		if got := admin(request); got != "OK" {
			t.Errorf("%s: %s", request, got)
		}
	}
	if got := admin("ACL USERS"); got != "alice bob default" {
		t.Errorf("the users are %s", got)
	}
	if got := alice("PING"); got != "PONG" {
		t.Errorf("after ACL LOAD alice gets %s", got)
	}

	for _, c := range []struct{ request, file, edit string }{
		{"ACL SAVE", users, "user edited on\n"},
		{"SENTINEL FLUSHCONFIG", file, "# edited\n"},
		{"SENTINEL CONFIG SET loglevel debug", file, "loglevel verbose\n"},
	} {
		before, _ := os.ReadFile(c.file)
		if err := os.WriteFile(c.file, append(before, c.edit...), 0o600); err != nil {
			t.Fatal(err)
		}
		reply, info, named := admin(c.request), admin("INFO everything"), c.file+" has changed"
		if after, _ := os.ReadFile(c.file); !strings.Contains(string(after), c.edit) || !strings.Contains(reply, named) || !strings.Contains(info, named) {
			t.Errorf("%s after an edit: %s\n%s\n%s", c.request, reply, after, info)
		}
		if s.Reread(); strings.Contains(admin("INFO everything"), named) || admin(c.request) != "OK" {
			t.Errorf("%s is still refused after a reload", c.request)
		}
	}
}

// SIGHUP changes the users whose lines in the ACL file have changed. Others stay as they are, and so do all if a line is
// wrong.
func TestACLFileIsReadAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, users := filepath.Join(dir, "sentinel.conf"), filepath.Join(dir, "users.acl")
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(file, "port 0\ndir "+dir+"\nsentinel raft-single yes\naclfile users.acl\n")
	write(users, "user alice on >p +ping\nuser bob on >p +ping\nuser carol on >p +ping\n")
	s, log, err := alone(t, file)
	if err != nil {
		t.Fatal(err)
	}
	admin, alice, bob, carol := connect(t, s.Addr(), ""), connect(t, s.Addr(), "alice"), connect(t, s.Addr(), "bob"), connect(t, s.Addr(), "carol")
	admin("ACL SETUSER dave on >p +ping")
	admin("ACL SETUSER bob +acl|whoami")

	write(users, "user alice on >p +ping +acl|whoami\nuser bob on >p +ping\nusr carol on\n")
	s.Reread()
	if got := alice("ACL WHOAMI"); !strings.HasPrefix(got, "NOPERM") || !strings.Contains(log.String(), "nothing was changed: users.acl:3 should start with user") {
		t.Errorf("after a wrong file alice gets %s, and the log has\n%s", got, log)
	}

	write(users, "user alice on >p +ping +acl|whoami\nuser bob on >p +ping\nuser erin on >p +ping (+info)\n")
	s.Reread()
	if got := admin("ACL USERS"); got != "alice bob dave default erin" {
		t.Errorf("the users are %s", got)
	}
	if a, b, c := alice("ACL WHOAMI"), bob("ACL WHOAMI"), carol("PING"); a != "alice" || b != "bob" || !strings.HasPrefix(c, "client: ") {
		t.Errorf("alice gets %s, bob gets %s, carol gets %s", a, b, c)
	}
	if !strings.Contains(log.String(), `changed=aclfile needs-restart=""`) {
		t.Errorf("the log has\n%s", log)
	}

	admin("ACL SAVE")
	admin("ACL DELUSER dave")
	s.Reread()
	if got := admin("ACL USERS"); got != "alice bob default erin" {
		t.Errorf("a file that has not changed makes the users %s", got)
	}
}

// A sentinel answers ACL, and refuses a user, as redis-sentinel does.
func TestACLIsRedis(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redis-sentinel.conf")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	theirs := redistest.Start(t, file, "--sentinel")
	c := newCluster(t, 1, quiet, func(c *cluster) {
		before := c.adjust
		c.adjust = func(cfg *conf.SentinelConfig) { before(cfg); cfg.ACLLogMaxLen = 128 }
	})
	c.stable()
	addrs := [2]string{c.sentinels["s1"].Addr(), theirs.Addr}
	older := strings.Contains(connect(t, theirs.Addr, "")("INFO server"), "redis_version:7.0.")
	compare := func(conns [2]func(...string) string, request string) {
		t.Helper()
		ours, theirs := conns[0](request), conns[1](request)
		if older {
			ours, theirs = redistest.WithoutACLTexts(ours), redistest.WithoutACLTexts(theirs)
		}
		if ours != theirs {
			t.Errorf("%s:\n  here %s\n redis %s", request, ours, theirs)
		}
	}
	both := func(user string) [2]func(...string) string {
		return [2]func(...string) string{connect(t, addrs[0], user), connect(t, addrs[1], user)}
	}
	admin := both("")
	for _, request := range []string{"ACL", "ACL NOSUCH", "ACL WHOAMI", "ACL LIST", "ACL USERS", "ACL GETUSER default", "ACL GETUSER nosuch",
		"ACL SETUSER u on >p +ping +sentinel|masters +sentinel|get-master-addr-by-name +subscribe &a* +client|id +acl|whoami", "ACL GETUSER u", "ACL LIST",
		"ACL SETUSER u +sentinel|nosuch", "ACL SETUSER u +nosuch", "ACL SETUSER u +@nosuch", "ACL SETUSER u ~a ~*x", "ACL SETUSER u (+ping", "ACL DRYRUN u SENTINEL MASTERS",
		"ACL DRYRUN u SENTINEL MASTER m", "ACL DRYRUN u SENTINEL MASTER", "ACL DRYRUN u SUBSCRIBE a1", "ACL DRYRUN u SUBSCRIBE b1", "ACL DRYRUN u GET a", "ACL DRYRUN x PING",
		"ACL GENPASS 0", "ACL GENPASS x", "ACL CAT nosuch", "ACL CAT a b", "ACL DELUSER default", "ACL DELUSER nosuch", "ACL LOAD", "ACL SAVE", "ACL LOG x", "ACL LOG RESET",
		"AUTH x", "AUTH u x", "AUTH a b c", "CLIENT KILL USER nosuch", "GET a", "SENTINEL", "SENTINEL MASTER", "SENTINEL NOSUCH"} {
		compare(admin, request)
	}
	user := both("u")
	for _, request := range []string{"PING", "ACL WHOAMI", "ACL LIST", "SENTINEL MASTERS x", "SENTINEL MASTER m", "SENTINEL NOSUCH", "SENTINEL CKQUORUM m", "CLIENT ID x", "CLIENT LIST", "INFO",
		"SUBSCRIBE b", "PSUBSCRIBE a", "SUBSCRIBE a1", "AUTH u x"} {
		compare(user, request)
	}
	if got := reasons(admin[0]); got != reasons(admin[1]) || got == "" {
		t.Errorf("the log:\n  here %s\n redis %s", got, reasons(admin[1]))
	}
	compare(admin, "ACL DELUSER u")
}

// reasons are the entries of ACL LOG without times and clients.
func reasons(do func(...string) string) string {
	return strings.Join(regexp.MustCompile(`count \d+ reason \w+ context \w+ object \S+ username \w+`).FindAllString(do("ACL LOG 100"), -1), "\n")
}
