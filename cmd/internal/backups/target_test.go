package backups

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"holdfast/backend/check"
)

var now = time.Date(2026, 3, 14, 18, 0, 0, 500, time.FixedZone("IST", 5*3600+1800))

func TestTimesAsPeopleWriteThem(t *testing.T) {
	for want, forms := range map[string][]string{
		"2026-03-14T08:26:53Z": {
			"2026-03-14T08:26:53Z", "2026-03-14t08:26:53z", "2026-03-14T09:26:53+01:00", "2026-03-14T09:26:53.999+0100", "2026-03-14T09:26:53,5+01:00",
			"2026-03-14 09:26:53+01", " 2026-03-14  08:26:53  utc ", "2026-03-14 09:26:53 +0100 CET", "2026-03-14 09:26:53 CET",
			"2026-03-14 03:26:53 -05:00", "2026-03-14 04:56:53 -03:30", "2026-03-14 10:26:53 UTC+2", "2026-03-14 09:26:53 Europe/Berlin",
			"2026-03-14 04:26:53 America/New_York", "2026-03-14 13:56:53 local", "2026-03-14 13:56:53 IST", "2026/03/14 08:26:53 GMT",
			"Sat Mar 14 08:26:53 UTC 2026", "Sat Mar 14 01:26:53 AM PDT 2026", "Sat 14 Mar 2026 05:26:53 PM JST",
			"Sat, 14 Mar 2026 08:26:53 GMT", "Sat, 14 Mar 2026 09:26:53 +0100", "Sat 2026-03-14 08:26:53 UTC", "14 Mar 2026 08:26:53.120 UTC",
			"March 14, 2026 8:26:53 am UTC", "08:26:53Z", "today 8:26:53 UTC", "20260314T082653Z", "1773476813", "@1773476813", "1773476813999", "1773476813.7",
		},
		"2026-03-13T23:00:00Z": {"yesterday 23:00 UTC", "yesterday at 11:00pm UTC", "2026-03-14 12:00 AM +01:00"},
		"2026-03-14T12:20:00Z": {"10m ago", "10 minutes ago", "10 MIN AGO", "600s ago", "9m60s ago"},
		"2026-03-14T11:00:00Z": {"1h30m ago", "1.5 hours ago", "an hour and 30 minutes ago", "1 hour, 30 min ago"},
		"2026-03-07T12:30:00Z": {"7d ago", "a week ago", "168h ago"},
	} {
		for _, text := range forms {
			if got, err := ParseTarget(text, now); err != nil || got.Time.UTC().Format(time.RFC3339Nano) != want {
				t.Errorf("%q is %v (%v), want %s", text, got.Time.UTC(), err, want)
			}
		}
	}
}

func TestTargetsThatAreNoTimes(t *testing.T) {
	position := "7-" + strings.Repeat("a1", 20) + "@4096"
	for text, want := range map[string]check.Target{"latest": {}, "Last-Flush": {LastFlush: true}, position: {Position: position}} {
		if got, err := ParseTarget(text, now); err != nil || got != want {
			t.Errorf("%q is %+v (%v), want %+v", text, got, err, want)
		}
	}
}

// A guess would restore another hour or day than the operator means.
func TestDoubtfulTargetsAreRefused(t *testing.T) {
	for text, says := range map[string]string{
		"2026-03-14 09:26:53":               "no zone",
		"2026-03-14T09:26":                  "+05:30",
		"09:26":                             "no zone",
		"Sat Mar 14 09:26:53 2026":          "no zone",
		"2026-03-14 09:26 CST":              "several meanings",
		"2026-03-14 09:26 Europe/Berln":     "unknown",
		"2026-03-14 09:26 +25":              "no zone has",
		"2025-10-26 02:30 Europe/Berlin":    "2025-10-26T02:30:00+02:00 or 2025-10-26T02:30:00+01:00",
		"2026-03-08 02:30 America/New_York": "skipped",
		"10m":                               `"10m ago"`,
		"-2h":                               `"2h ago"`,
		"10 ago":                            "length of time",
		"1 month ago":                       "length of time",
		"-5m ago":                           "length of time",
		"99999999999d ago":                  "century",
		"":                                  "expected",
		"lastflush":                         "expected",
		"yesterday":                         "expected",
		"20260314":                          "expected",
		"2026-03-14":                        "expected",
		"03/04/2026 09:26 UTC":              "expected",
		"2026-02-30 09:26 UTC":              "expected",
		"2026-03-14 24:10 UTC":              "expected",
		"2026-03-14 13:10 pm UTC":           "expected",
		"2026-03-14 09:26 UTC +02:00":       "expected",
	} {
		if got, err := ParseTarget(text, now); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q is %+v (%v), want an error with %q", text, got, err, says)
		}
	}
}
