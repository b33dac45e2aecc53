package verdict

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

// paired returns a group whose master reports the given holdfast_site_ fields, and is otherwise connected.
func paired(state, fields string) *world {
	w := machines(3)
	w.nodeInfo[0] = resp.Info{"server_time_usec": "100000000000"}
	for field := range strings.FieldsSeq("peer=far:1 connected=1 lag_ms=200 state=" + state + " " + fields) {
		name, value, _ := strings.Cut(field, "=")
		w.nodeInfo[0]["holdfast_site_"+name] = value
	}
	if state != "primary" {
		w.proxy.Refusal = "READONLY You can't write against a read only replica."
	}
	return w
}

func TestSite(t *testing.T) {
	for _, c := range []struct {
		state, fields, summary, kinds, advice string
		serving, whole, healthy               bool
	}{
		{"following", "", "standby of far:1: following, 0.2 s behind", "", "", true, true, true},
		{"following", "connected=0 last_contact_time=99940 error=refused", "disconnected, last heard 1m0s ago", "source-disconnected", "(refused)", true, false, false},
		{"following", "lag_ms=31000", "31.0 s behind", "source-ahead", "check the network", true, false, false},
		{"copying", "copy_bytes=2500000 lag_ms=99000", "copying, 2.5 MB received", "standby-copying", "", true, false, true},
		{"copying", "copy_keys=9 copy_restored=4", "copying, 4 of 9 keys", "standby-copying", "", true, false, true},
		{"copying", "connected=0", "copying, disconnected", "source-disconnected", "source-*", true, false, false},
		{"stuck", "connected=0", "standby of far:1: stuck", "standby-stuck", "follow --replace", true, false, false},
		{"fenced", "", "fenced", "site-fenced", "follow --replace far:1 here", false, false, false},
		{"fenced", "switching=1", "fenced", "site-fenced", "repeat", false, false, false},
		{"fenced", "switching=1 unfinished=advice", "fenced", "site-fenced", "advice", false, false, false},
		{"fenced", "in_doubt=1", "fenced", "site-fenced", "promote --force", false, false, false},
		{"following", "version=0", "following", "site-unprotected", "feature-level 3", true, true, true},
		{"copying", "connected=0 copy_intact=1", "disconnected", "source-disconnected", "promote --force", true, false, false},
		{"following", "unfinished=advice", "following", "switch-unfinished", "advice", true, false, false},
		{"primary", "", "primary with standby far:1: connected, 0.2 s behind", "", "", true, true, true},
		{"primary", "error=WRONGPASS", "connected", "site-unreachable", "WRONGPASS", true, true, true},
		{"primary", "connected=0", "disconnected", "standby-disconnected", "follow --stop", true, true, false},
		{"primary", "lag_ms=31000", "31.0 s behind", "standby-behind", "far:1 is 31 s behind", true, true, false},
		{"primary", "connected=0 conflict=1", "disconnected", "two-primaries", "one side", true, false, false},
		{"primary", "connected=0 forced_time=99990", "disconnected", "standby-disconnected forced-promotion", "may take writes", true, true, false},
		{"primary", "forced_time=1", "connected", "", "", true, true, true},
	} {
		v := Judge(paired(c.state, c.fields).facts())
		var kinds []string
		var texts string
		for _, f := range v.Findings {
			if f.Kind != "no-backup" {
				kinds, texts = append(kinds, f.Kind), texts+f.Text
			}
		}
		if !strings.Contains(v.Site.Summary, c.summary) || strings.Join(kinds, " ") != c.kinds || !strings.Contains(texts, c.advice) ||
			v.Serving.Holds() != c.serving || v.Whole.Holds() != c.whole || v.Healthy != c.healthy {
			t.Errorf("want %+v\ngot %+v", c, v)
		}
	}
}

func TestStandbyExcusesOnlyItsOwnRefusal(t *testing.T) {
	for name, spoil := range map[string]func(*world){
		"no reply":    func(w *world) { w.proxy.Refusal = "no reply within 1s" },
		"a full disk": func(w *world) { w.nodeInfo[0]["holdfast_refuses_writes"] = "MISCONF" },
		"a primary":   func(w *world) { w.nodeInfo[0]["holdfast_site_state"] = "primary" },
	} {
		w := paired("following", "")
		if spoil(w); Judge(w.facts()).Serving.Holds() {
			t.Errorf("%s: the group counts as serving", name)
		}
	}
}
