package cluster

import "testing"

func TestParseRedirect(t *testing.T) {
	for reply, want := range map[string]Redirect{
		"-MOVED 0 127.0.0.1:7000": {Moved, 0, "127.0.0.1:7000"},
		"-MOVED 16383 :7000":      {Moved, 16383, ":7000"},
		"-ASK 12 ::1:7000":        {Ask, 12, "::1:7000"},
		"-EXECABORT Transaction discarded because of: ASK 12 db:1": {Ask, 12, "db:1"},
		"-TRYAGAIN later": {Kind: Retry},
		"-CLUSTERDOWN no": {Kind: Retry},
		"-LOADING wait":   {Kind: Retry},
	} {
		if got, ok := ParseRedirect([]byte(reply + "\r\n")); !ok || got != want {
			t.Errorf("%s: got %v, %v, want %v", reply, got, ok, want)
		}
	}
	for _, reply := range []string{
		"", "+MOVED 1 a:1", "-MOVED", "-MOVED 16384 a:1", "-MOVED -1 a:1", "-MOVED x a:1", "-MOVED 1 a", "-MOVED 1 a:1 more",
		"-ERR MOVED 1 a:1", "-READONLY no script: abc, on line 1", "-EXECABORT Transaction discarded because of: ERR no",
	} {
		if got, ok := ParseRedirect([]byte(reply + "\r\n")); ok {
			t.Errorf("%s: taken for %v", reply, got)
		}
	}
}
