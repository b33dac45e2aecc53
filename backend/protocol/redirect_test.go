package protocol

import (
	"reflect"
	"testing"
)

func TestRedirectArguments(t *testing.T) {
	want := Redirect{Host: "node.test", To: "2001:db8::2", From: []string{"2001:db8::1", "192.0.2.1"}}
	if got, ok := ParseRedirect(want.String()); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	if _, ok := ParseRedirect("node.test:6379"); ok {
		t.Error("an address was taken for a redirect")
	}
}

func TestIntroductionWithIP(t *testing.T) {
	for ip, valid := range map[string]bool{"": true, "192.0.2.1": true, "fe80::1%eth0": true, "other.test": false} {
		want := Introduction{NodeID: "n", RunID: "r", Addr: "node.test:1", Control: "2", Proofs: []string{"p", "q"}, IP: ip}
		if got, ok := ParseIntroduction(want.Args()[2:]); ok != valid || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v", ip, got, ok)
		}
	}
}
