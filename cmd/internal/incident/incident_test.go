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

func TestRestartOfAMachineIsOneEvent(t *testing.T) {
	// An event is its second, its kind, its host, its text, and for a start the second when it last ran.
	for _, c := range []struct{ name, told, want string }{
		{"quick", "1 sentinel a started,2 node a restarted", "machine restarted"},
		{"slow", "1 sentinel a down,2 node a down,8 proxy a down,99 sentinel a started,99 node a restarted,99 node a back,99 proxy a back,101 sentinel a back", "machine restarted, away for 1m40s from this time"},
		{"all were off", "900 sentinel a started 5,900 sentinel b down,920 proxy b removed,950 sentinel b started 6,950 proxy b joined,951 node a restarted,951 node b restarted", "machine restarted since 5;machine restarted since 6"},
		{"crash that others saw", "50 sentinel a down,60 sentinel a started 5,60 node a restarted", "machine restarted, away for 10s from this time"},
		{"clean stop", "5 node a stopped,6 sentinel a stopped,60 sentinel a started 6,60 node a restarted,60 node a back", "machine restarted, away for 55s from this time, after a clean stop"},
		{"stop after a crash", "5 node a down,6 sentinel a stopped,60 sentinel a started 6,60 node a restarted", "machine restarted, away for 55s from this time"},
		{"witness", "5 sentinel w down,60 sentinel w started 5,61 sentinel w back", "machine restarted, away for 56s from this time"},
		{"new witness", "1 sentinel w started", "sentinel started"},
		{"two nodes", "1 node a:2 joined,60 sentinel a started 5,60 node a restarted", "node joined;sentinel started since 5;node restarted"},
		{"twice", "1 sentinel a started,1 node a restarted,2 sentinel a started,2 node a restarted", "machine restarted;machine restarted"},
		{"no majority", "1 sentinel a started,99 sentinel b started,99 node a restarted,99 node b restarted", "machine restarted;machine restarted"},
		{"unrelated", "1 sentinel a started,2 node b restarted,99 node a restarted", "sentinel started;node restarted;node restarted"},
		{"first start", "1 sentinel a started,2 node a joined,9 node a restarted", "sentinel started;node joined;node restarted"},
		{"proxy stays down", "1 proxy a down,5 sentinel a started,5 node a restarted", "proxy down;machine restarted"},
		{"node failed before", "1 node a down,99 sentinel a started,99 node a back,99 node a restarted", "node down;machine restarted"},
		{"node fails again", "1 sentinel a started,1 node a restarted,9 node a down,12 node a back", "machine restarted;node down;node back"},
	} {
		var all []Event
		for line := range strings.SplitSeq(c.told, ",") {
			e, second, alive := Event{}, int64(0), int64(0)
			fmt.Sscan(line, &second, &e.Kind, &e.Subject, &e.Text, &alive)
			host, port, _ := strings.Cut(e.Subject, ":")
			if e.At, e.Subject = time.Unix(second, 0), host+":"+e.Kind+port; alive > 0 {
				e.After = time.Unix(alive, 0)
			}
			all = append(all, e)
		}
		var got []string
		for _, e := range merge(all) {
			if !e.After.IsZero() {
				e.Text += fmt.Sprint(" since ", e.After.Unix())
			}
			got = append(got, e.Kind+" "+e.Text)
		}
		if strings.Join(got, ";") != c.want {
			t.Errorf("%s: got %q, want %s", c.name, got, c.want)
		}
	}
}

func TestRefusalsAndUsersAreListedOnce(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	var b strings.Builder
	History{Events: merge([]Event{
		{At: at(1), Until: at(3), Kind: "writes", Text: "disk"},
		{At: at(1), Until: at(9), Kind: "writes", Text: "disk"},
		{At: at(10), Until: at(20), Kind: "writes", Text: "no master", SeenBy: []string{"a"}},
		{At: at(11), Until: at(21), Kind: "writes", Text: "no master", SeenBy: []string{"b"}},
		{At: at(30), Kind: "user", Subject: "u", Text: "changed"},
		{At: at(35), After: at(25), Kind: "user", Subject: "u", Text: "changed"},
		{At: at(50), After: at(25), Kind: "user", Subject: "u", Text: "deleted"},
		{At: at(59), After: at(52), Kind: "sentinel", Subject: "w:1", Text: "started"},
	})}.Print(&b)
	if want := `1970-01-01 00:00:01.000Z  writes      disk, for 8s until 00:00:09Z
1970-01-01 00:00:10.000Z  writes      no master, for 11s until 00:00:21Z
1970-01-01 00:00:30.000Z  user        u: changed
1970-01-01 00:00:50.000Z  user        u: deleted
1970-01-01 00:00:59.000Z  machine     w: restarted, away for 7s since it was last known to run at 00:00:52Z
`; b.String() != want {
		t.Errorf("got\n%swant\n%s", &b, want)
	}
}
