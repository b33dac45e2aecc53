package check_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/check"
	"holdfast/backend/internal/rdb"
)

// twoDatabases has the key a in database 0, and b and c in database 3. Only b expires, at the latest possible time.
const twoDatabases = "REDIS0010\xf5\x04code\x00\x01a\x01x\xfe\x03\xfc\xff\xff\xff\xff\xff\xff\xff\x7f\x00\x01b\x02yy\x00\x01c\x01z" + snapshotEnd

func TestRestoreSendsEveryKey(t *testing.T) {
	var got []string
	keys, err := check.Restore(write(t, filepath.Join(t.TempDir(), "dump.rdb"), []byte(twoDatabases)), nil, func(words ...[]byte) error {
		got = append(got, fmt.Sprintf("%s", words))
		return nil
	})
	dump := func(value string) string { return string(rdb.Seal(fmt.Appendf(nil, "\x00%c%s", len(value), value))) }
	want := []string{
		"[SELECT 0]", "[RESTORE a 0 " + dump("x") + " REPLACE]",
		"[SELECT 3]", "[RESTORE b 9223372036854775807 " + dump("yy") + " REPLACE ABSTTL]", "[RESTORE c 0 " + dump("z") + " REPLACE]",
		"[FUNCTION RESTORE " + check.FunctionPayload("code") + " REPLACE]",
	}
	if keys != 3 || err != nil || !slices.Equal(got, want) {
		t.Errorf("%d keys, %v, and the requests\n%q, want\n%q", keys, err, got, want)
	}
}

func TestRestoreStopsAtAnError(t *testing.T) {
	name, refusal := filepath.Join(t.TempDir(), "dump.rdb"), errors.New("refused")
	for refused, wantKeys := range []int{0, 1, 1, 2, 3, 3} {
		sent := 0
		keys, err := check.Restore(write(t, name, []byte(twoDatabases)), nil, func(...[]byte) error {
			if sent++; sent > refused {
				return refusal
			}
			return nil
		})
		if err != refusal || sent != refused+1 || keys != wantKeys {
			t.Errorf("request %d is refused: %d are sent, %d keys, %v", refused, sent, keys, err)
		}
	}
	for text, want := range map[string]string{twoDatabases[:30]: "is damaged", twoDatabases + "more": "4 bytes after the end"} {
		if _, err := check.Rehearse(t.Context(), write(t, name, []byte(text)), nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
