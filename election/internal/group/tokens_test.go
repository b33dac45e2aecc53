package group

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
)

func TestLifeOfAToken(t *testing.T) {
	s, expires := NewState(), time.Unix(1000, 0)
	s.Groups["g"] = &Group{Name: "g"}
	for i, step := range []struct {
		after time.Duration // the expiry
		cmd   Command
		want  string
	}{
		{0, &Grant{Token{ID: "one.A", Hash: "h", Expires: expires}}, "[one.A] 1 <nil>"},
		{0, &Grant{Token{ID: "one.B"}}, "exists"},
		{0, &Redeem{"one.A", "wrong", "first"}, "is wrong"},
		{time.Second, &Redeem{"one.A", "h", "first"}, "expired"},
		{0, &Redeem{"one.A", "h", "first"}, "[one.A] 1 <nil>"},
		{0, &Redeem{"one.A", "h", "second"}, "another proxy"},
		{time.Hour, &Redeem{"one.A", "h", "first"}, "<nil>"},
		{0, &Revoke{"one"}, "[] 2 <nil>"},
		{0, &Grant{Token{ID: "one.B", Hash: "h", Reusable: true}}, "[one.B] 3 <nil>"},
		{0, &Redeem{"one.A", "h", "first"}, "was revoked:"},
		{time.Hour, &Redeem{"one.B", "h", "first"}, "<nil>"},
		{time.Hour, &Redeem{"one.B", "h", "second"}, "<nil>"},
	} {
		before, _ := json.Marshal(s)
		next, _, err := s.Apply(Encode("g", expires.Add(step.after), step.cmd))
		if got := fmt.Sprint(next.Groups["g"].TokenIDs(), next.Groups["g"].TokensVersion, err); !strings.Contains(got, step.want) {
			t.Fatalf("step %d: got %q, want %q", i, got, step.want)
		}
		if after, _ := json.Marshal(s); string(after) != string(before) || s.MissingLevel("g", step.cmd) != protocol.Release030Level {
			t.Fatalf("step %d has changed the previous state, or is not gated", i)
		}
		snapshot, _ := json.Marshal(next)
		if s, err = Unmarshal(snapshot); err != nil {
			t.Fatal(err)
		}
	}
}
