package serve

import (
	"strings"
	"testing"
)

func TestModeAtAStart(t *testing.T) {
	for _, c := range []struct {
		flags  string
		before tlsMode
		others []tlsMode
		want   tlsMode // or "refused"
	}{
		{"--tls-group-ca f", tlsOff, nil, tlsStrict},
		{"--tls-group-ca f", tlsOff, []tlsMode{tlsOptional, tlsOff}, tlsOptional},
		{"--tls-group-ca f", tlsOff, []tlsMode{tlsOptional, tlsUnknown}, tlsOptional},
		{"--tls-group-ca f", tlsOff, []tlsMode{tlsOptional, tlsOptional}, tlsStrict},
		{"--tls-group-ca f", tlsOff, []tlsMode{tlsStrict, tlsUnknown}, tlsStrict},
		{"--tls-group-ca f", tlsOff, []tlsMode{tlsForeign, tlsOff}, "refused"},
		{"--tls-group-ca f", tlsStrict, []tlsMode{tlsUnknown, tlsUnknown}, tlsStrict},
		{"--tls-group-ca f", tlsStrict, []tlsMode{tlsOff, tlsUnknown}, tlsStrict},
		{"--tls-group-ca f", tlsStrict, []tlsMode{tlsOff, tlsOff}, "refused"},
		{"--tls-group-ca f", tlsStrict, []tlsMode{tlsForeign, tlsForeign}, "refused"},
		{"--tls-group-ca f --tls-group-optional yes", tlsStrict, []tlsMode{tlsStrict, tlsStrict}, tlsOptional},
		{"--tls-group-ca f --tls-group-optional no", tlsOff, []tlsMode{tlsOptional, tlsOff}, "refused"},
		{"", tlsOptional, []tlsMode{tlsOff, tlsOff}, tlsOff},
		{"", tlsOptional, []tlsMode{tlsOff, tlsStrict}, "refused"},
	} {
		o, err := parse(strings.Fields("--peers a " + c.flags))
		if err != nil {
			t.Fatal(err)
		}
		var others []peer
		for _, mode := range c.others {
			others = append(others, peer{"b", mode})
		}
		got := o.chooseTLS(c.before, isSecured(others))
		if checkReach(got, got != c.before, others, len(others)+1) != nil {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
