package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestBackupFind(t *testing.T) {
	store := t.TempDir()
	n := startBackedUpNode(t, store)
	want := `^Changes of "k", [^\n]* as of \d{4}-\S+, \w+s ago[^\n]*\n`
	for _, step := range [][2]string{ // a command, and its line for the key k
		{"SET k first", `0  SET "k" "first"`}, {"SET other k"}, {"COPY k copy"}, {"COPY k k DB 1", `0  COPY "k" "k" "DB" "1"`}, {"BITOP NOT not k"},
		{"MULTI"}, {"DEL other"}, {"APPEND k !", `0  APPEND "k" "!"`}, {"EXEC"},
		{"RENAME k r", `0  RENAME "k" "r"`}, {"RENAME r k", `0  RENAME "r" "k"`},
		{"SADD s 1"}, {"SUNIONSTORE k s", `0  SUNIONSTORE "k" "s"`}, {"SORT k STORE l"}, {"SORT l STORE k", `0  SORT "l" "STORE" "k"`},
		{"MSET a 1 b 2 k 3 c 4 d 5 e 6", `0  MSET … "b" "2" "k" "3" "c" "4" "d" "5" …`},
		{"EVAL redis.call('incr','k') 0", `0  INCR "k"`}, {"EXPIRE k -1", `0  DEL "k"`}, {"PUBLISH k k"}, {"SPUBLISH k k"},
		{"SELECT 1"}, {"SET k 1", `1  SET "k" "1"`}, {"MOVE k 0", `1  MOVE "k" "0"`},
		{"SET \x00\xff " + strings.Repeat("v", 100)}, {"COPY \x00\xff k DB 0 REPLACE", `1  COPY "\x00\xff" "k" "DB" "0" "REPLACE"`},
		{"FLUSHDB", "1  FLUSHDB"}, {"SWAPDB 2 0", `1  SWAPDB "2" "0"`}, {"FLUSHALL", "1  FLUSHALL"},
		{"SELECT 0"}, {"FLUSHDB", "0  FLUSHDB"},
	} {
		if n.do(step[0]); step[1] != "" {
			want += `\d{4}-\S+  (\S+)  db ` + regexp.QuoteMeta(step[1]) + `\n`
		}
	}
	n.write()
	target := startBackedUpNode(t, t.TempDir())
	for _, source := range []string{store, n.dir} {
		beforeAppend := wantBackup(t, "find "+source+" k", want+`done`)[3]
		wantBackup(t, "restore "+source+" --replace --to "+beforeAppend+" -p "+target.port, `done$`)
		if got := target.do("MGET k other"); got != "first k" {
			t.Errorf("before the transaction in %s: %q", source, got)
		}
		wantBackup(t, "find "+source+` "\x00\xff"`, `db 1  SET "\\x00\\xff" "v{64}"… \(100 bytes\)\n[^\n]*db 1  FLUSHDB`)
		wantBackup(t, "find k "+source, `error: .*SOURCE comes first`)
	}
	wantBackup(t, "find k", `error: find takes a SOURCE`)
}
