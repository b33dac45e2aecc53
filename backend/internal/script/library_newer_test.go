package script

import (
	"errors"
	"testing"
)

type closedGate struct{ Host }

func (closedGate) AllowNewerLibrary() error { return errors.New("TRYAGAIN later") }

func TestNewerLibrariesAskTheGate(t *testing.T) {
	for body, want := range map[string]string{
		"server.register_function('f', function() end)":                      "TRYAGAIN later",
		"local s = server redis.register_function('f', function() end)":      "TRYAGAIN later",
		"local server = redis server.register_function('f', function() end)": "",
		"redis.register_function('f', function() server.call('ping') end)":   "",
	} {
		e, h, code := New("7.2.6"), closedGate{newHost()}, []byte("#!lua name=a\n"+body)
		_, load := e.LoadLibrary(h, code, false, false)
		if restore := e.Restore(h, [][]byte{code}, Flush); load != want || restore != want || e.HasNewerLibrary() {
			t.Errorf("%s: LOAD %q, RESTORE %q, want %q and no newer library", body, load, restore, want)
		}
		if got := loaded(t, map[string]string{"a": body}).HasNewerLibrary(); got != (want != "") {
			t.Errorf("%s: HasNewerLibrary is %v", body, got)
		}
	}
}
