package incident

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/resp"
)

func TestEachEventIsListedOnce(t *testing.T) {
	// An event is its second, the sentinel that saw it or -, its subject and its text.
	for _, c := range []struct{ name, kind, told, want string }{
		{"committed", "node", "1 - x joined,5 - x removed,1 - x joined,5 - x removed", "x joined,x removed"},
		{"flapping", "node", "1 a x down,3 a x back,5 a x down,2 b x down,4 b x back,6 b x down", "x down,x back,x down"},
		{"learned late", "node", "1 a x down,1 b x down,99 c x down", "x down"},
		{"new sentinel", "proxy", "1 a x down,2 a x back,99 c x joined", "x down,x back"},
		{"cut off before", "node", "1 a x down,99 b x down,99 c x down", "x down,x down"},
		{"other words", "failover", "1 - x asked,1 - x down", "x asked"},
		{"replicated", "setting", "1 - x on,1 - y on,1 - x on,2 - x off,2 - x on", "x, y on,x off,x on"},
		{"two reloads", "setting", "1 - x p,1 - x q,1 - x p,1 - x q,9 - x q,9 - x q", "x p,x q,x q"},
	} {
		var all []Event
		for line := range strings.SplitSeq(c.told, ",") {
			e, second, by := Event{Kind: c.kind}, int64(0), ""
			fmt.Sscan(line, &second, &by, &e.Subject, &e.Text)
			if e.At = time.Unix(second, 0); by != "-" {
				e.SeenBy = []string{by}
			}
			all = append(all, e)
		}
		var got []string
		for _, e := range merge(all) {
			got = append(got, e.Subject+" "+e.Text)
		}
		if strings.Join(got, ",") != c.want {
			t.Errorf("%s: got %q, want %s", c.name, got, c.want)
		}
	}
}

func TestSentencesLoseDataAndSecrets(t *testing.T) {
	for text, want := range map[string]string{
		`the master's "SET" (ERR data)` + "\nnext":  "the master's […]\nnext",
		`unknown command 'x', with args: 'it's me'`: "unknown command […]",
		"unknown command `x`":                       "unknown command […]",
		"at s3://id:key@bucket":                     "at s3://…@bucket",
		"token hf1_abc":                             "token […]",
		"rule #" + strings.Repeat("0f", 32):         "rule #[…]",
		"name \x1b[2J":                              "name […]",
		"the sentinels' log":                        "the sentinels' log",
	} {
		if got := Scrub(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestMetricsAreNumbersOrListed(t *testing.T) {
	got := metricsOf(resp.Info{"db0": "keys=1,expires=0", "role": "master", "used": "1.5M", "new_field": "text",
		"errorstat_data": "count=1", "errorstat_OOM": "count=2", "holdfast_problem0": "unfit key"})
	if want := "db0:keys=1,expires=0\nerrorstat_OOM:count=2\nrole:master\nused:1.5M\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
