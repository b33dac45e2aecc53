package restore

import (
	"bytes"
	"encoding/binary"
	"hash/crc64"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/cli"
	"holdfast/conf"
)

const resume = "holdfast cli --restore again"

// target is a server to restore into.
type target struct {
	t    *testing.T
	addr string
	conn *client.Conn
}

func startNode(t *testing.T) *target {
	t.Helper()
	addr := freeport.Addr(t)
	_, port, _ := net.SplitHostPort(addr)
	settings, err := conf.New[conf.NodeConfig]("--port", port, "--bind", "127.0.0.1", "--dir", t.TempDir(), "--save", "",
		"--control-port", strconv.Itoa(freeport.Port(t)))
	succeed(t, err)
	n, err := backend.New(settings, slog.New(slog.DiscardHandler))
	succeed(t, err)
	succeed(t, n.Start())
	t.Cleanup(func() { succeed(t, n.Close()) })
	return connect(t, addr)
}

func connect(t *testing.T, addr string) *target {
	conn, err := client.Dial(t.Context(), addr, client.Options{Timeout: time.Minute})
	succeed(t, err)
	t.Cleanup(func() { conn.Close() })
	return &target{t, addr, conn}
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *target) command(words ...string) resp.Value {
	s.t.Helper()
	v, err := s.conn.Do(s.t.Context(), words...)
	succeed(s.t, err)
	return v
}

// do runs commands that are separated by semicolons, and returns the last reply.
func (s *target) do(commands string) (reply string) {
	s.t.Helper()
	for command := range strings.SplitSeq(commands, ";") {
		reply = strings.TrimSpace(cli.RawBetween(s.command(strings.Fields(command)...), " "))
	}
	return reply
}

func (s *target) want(commands, want string) {
	s.t.Helper()
	if got := s.do(commands); got != want {
		s.t.Errorf("%s: %q, want %q", commands, got, want)
	}
}

// fill sets n strings of the given size.
func (s *target) fill(prefix string, n, size int) {
	words, value := []string{"MSET"}, strings.Repeat("x", size)
	for i := range n {
		words = append(words, prefix+strconv.Itoa(i), value)
	}
	s.command(words...)
}

// strings lists the string keys of databases 0 and 1 as db/key=value.
func (s *target) strings() string {
	var all []string
	for _, db := range []string{"1", "0"} {
		for key := range strings.FieldsSeq(s.do("SELECT " + db + "; KEYS *")) {
			all = append(all, db+"/"+key+"="+s.do("GET "+key))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func (s *target) snapshot() []byte {
	var out bytes.Buffer
	c := cli.New(cli.Options{Addr: s.addr}, &out, os.Stderr)
	defer c.Close()
	succeed(s.t, c.Backup(s.t.Context(), "-", false))
	return out.Bytes()
}

func writeFile(t *testing.T, data []byte) string {
	name := filepath.Join(t.TempDir(), "backup.rdb")
	succeed(t, os.WriteFile(name, data, 0o600))
	return name
}

// options completes o for this server.
func (s *target) options(o Options) Options {
	o.Server.Addr, o.Resume, o.Timeout = s.addr, resume, time.Minute
	o.ResumeFrom = func(file string) string { return resume + " " + file }
	if o.Out == nil {
		o.Out = new(bytes.Buffer)
	}
	return o
}

// restores requires a restore to succeed and to say the given things.
func (s *target) restores(snapshot []byte, o Options, says ...string) {
	s.t.Helper()
	o = s.options(o)
	succeed(s.t, File(s.t.Context(), writeFile(s.t, snapshot), o))
	wantText(s.t, o.Out.(*bytes.Buffer).String(), says...)
}

// refuses requires a restore to fail with the given words, and to leave the keys as they are.
func (s *target) refuses(snapshot []byte, o Options, says ...string) {
	s.t.Helper()
	changes := func() string {
		return resp.ParseInfo(s.command("INFO", "persistence").Text)["rdb_changes_since_last_save"]
	}
	before := changes()
	err := File(s.t.Context(), writeFile(s.t, snapshot), s.options(o))
	if err == nil {
		s.t.Fatalf("no error, want %q", says)
	}
	wantText(s.t, err.Error(), append(says, ". Nothing was changed")...)
	if changes() != before {
		s.t.Errorf("%v, but keys have changed", err)
	}
}

func wantText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// handmade returns a snapshot with these records.
func handmade(records string) []byte {
	const jones = 0x95ac9329ac4bc9b5
	b := []byte("REDIS0009" + records + "\xff")
	return binary.LittleEndian.AppendUint64(b, ^crc64.Update(^uint64(0), crc64.MakeTable(jones), b))
}

// setupField returns the AUX field of a group's setup. Each change is "kind|name|text".
func setupField(changes ...string) string {
	b := []byte("group:")
	for _, c := range changes {
		b = resp.AppendCommand(b, strings.SplitN(c, "|", 3)...)
	}
	return "\xfa\x0eholdfast-setup\x80" + string(binary.BigEndian.AppendUint32(nil, uint32(len(b)))) + string(b)
}

// withSetup returns a snapshot with the keys of another, and a setup.
func withSetup(snapshot []byte, changes ...string) []byte {
	return handmade(setupField(changes...) + string(snapshot[len("REDIS0009"):len(snapshot)-9]))
}
