package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestCACommands(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := func(args, want string, mode os.FileMode) {
		t.Helper()
		var out strings.Builder
		root := newRoot()
		root.SetArgs(strings.Fields("ca " + args))
		root.SetOut(&out)
		root.SetErr(&out)
		if fmt.Fprint(&out, root.Execute()); !strings.Contains(out.String(), want) || strings.Contains(out.String(), "PRIVATE") {
			t.Errorf("ca %s: got %q, want %q", args, &out, want)
		}
		if info, err := os.Stat("ca.pem"); err != nil || info.Mode() != mode {
			t.Errorf("after ca %s: %v, %v", args, info, err)
		}
	}
	ca("create ca.pem", "created", 0o600)
	ca("create ca.pem", "ca.pem exists", 0o600)
	ca("issue ca.pem shop", "created shop.crt and shop.key", 0o600)
	ca("issue ca.pem shop", "file exists", 0o600)
	ca("issue ca.pem ../shop", "--out", 0o600)
	ca("issue ca.pem a/b --out long --days 9999", fmt.Sprint("long.key, valid until ", time.Now().UTC().Year()+10), 0o600)
	ca("rotate shop.crt", "shop.crt: it has no private key", 0o600)
	ca("retire ca.pem", "no previous CA", 0o600)
	os.Chmod("ca.pem", 0o640)
	ca("rotate ca.pem", "has a new CA", 0o640)
	ca("retire ca.pem --dir .", "nothing was changed", 0o640)
	ca("retire ca.pem", "not checked", 0o640)
	ca("rotate ca.pem", "has a new CA", 0o640)
	ca("retire ca.pem --dir . --force", "has only the new CA", 0o640)
	os.Chmod("ca.pem", 0o644)
	ca("cert ca.pem", "chmod o-r", 0o644)
}
