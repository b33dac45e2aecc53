package conf

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// unitValue returns what a unit says after key=; "" if it says nothing.
func unitValue(unit, key string) string {
	m := regexp.MustCompile(`(?m)^` + key + `=(.*)$`).FindStringSubmatch(unit)
	if m == nil {
		return ""
	}
	return m[1]
}

// The units start each component with flags that it knows, and again after any failure.
func TestUnitsStartTheirPart(t *testing.T) {
	for _, part := range parts {
		b, err := os.ReadFile("systemd/holdfast-" + part.String() + ".service")
		if err != nil {
			t.Fatal(err)
		}
		unit := string(b)
		words := strings.Fields(unitValue(unit, "ExecStart"))
		if len(words) < 3 {
			t.Fatalf("%s: ExecStart is %q", part, words)
		}
		equal(t, "command", words[:2], []string{"/usr/bin/holdfast", part.String()})
		file, flags := SplitFlags(words[2:])
		equal(t, "file", file, "/etc/holdfast/"+part.String()+".toml")
		r := reader{part: part}
		r.flags(flags)
		said := gather(part, r.settings)
		if err := append(r.problems, said.problems...).err(); err != nil {
			t.Errorf("%s: %v", part, err)
		}
		flag := func(name string) string {
			if v := said.find(Lookup(part, name), ""); v != nil {
				return v.texts[0]
			}
			return ""
		}
		if part == Node && flag("managed") != "yes" {
			t.Error("a node under systemd must be managed: it may be restarted at any time")
		}
		if unitValue(unit, "Type") != "notify" || flag("supervised") != "auto" {
			t.Errorf("%s: systemd waits for a message that the part does not send, or the other way round", part)
		}
		if unitValue(unit, "Restart") != "always" || unitValue(unit, "StartLimitIntervalSec") != "0" {
			t.Errorf("%s: a few failures in a row leave the unit dead", part)
		}
	}
}

// An installed sample takes one or two edited lines until its component starts.
func TestSamplesNeedFewLines(t *testing.T) {
	t.Chdir(t.TempDir())
	sentinel := write(t, "sentinel.toml", strings.NewReplacer(
		"#single = false", "single = true",
		`#master = "10.0.0.1:6379"`, `master = "127.0.0.1:6379"`).Replace(Sample(Sentinel)))
	if s, err := Load[SentinelConfig](sentinel, nil); err != nil {
		t.Error(err)
	} else {
		equal(t, "monitors", s.Config().Monitors[0].Master, "127.0.0.1:6379")
	}
	proxy := write(t, "proxy.toml", strings.Replace(Sample(Proxy), "#sentinels = ", "sentinels = ", 1))
	if _, err := Load[ProxyConfig](proxy, nil); err != nil {
		t.Error(err)
	}
}
