package argv

import (
	"strings"
	"testing"

	"holdfast/conf"
)

func TestMasked(t *testing.T) {
	lines := []string{ // | separates arguments
		"cli|-a|XX|-p|1", "cli|-aXX", "cli|-3a|XX", "cli|--pass|XX", "cli|--user|bob|-a|XX", "cli|-u|redis://:XX@h", "cli|--uri=redis://:XX@h",
		"cli|AUTH|bob|XX", "cli|config|set|requirepass|XX", "cli|acl|setuser|bob|on|>XX", "cli|sentinel|set|m|auth-pass|XX",
		"sentinel|--sentinel|auth-pass|m|XX", "sentinel|--sentinel|auth-pass m XX", "sentinel|--sentinel auth-pass m XX",
		"node|--user|bob|on|-@all|>XX", "up|--node.user|bob on >XX", "up|--node.requirepass=XX",
		"health|rediss://bob:XX@h", "status|--proxy=h,redis://:XX@h", "node|--primaryauth|XX", "cli|config|set|primaryauth|XX",
		"proxy|--join|hf1_XX", "proxy|--join=hf1_XX", "proxy|--JOIN hf1_XX",
	}
	for _, d := range conf.Directives(conf.All) {
		if d.Has(conf.Secret) && d.Name != "masteruser" && d.Name != "join" { // a name, and the tokens above
			lines = append(lines, "node|--"+d.Name+"|XX", "node|--"+d.Name+" XX", "node|--"+strings.ToUpper(d.Name)+"|--XX")
		}
	}
	for _, line := range lines {
		const rest = "|--password-file|/f|--join|host|--port|1"
		got := strings.Join(masked(strings.Split(line+rest, "|")), "|")
		if strings.Contains(got, "X") || !strings.HasSuffix(got, rest) || len(got) != len(line+rest) {
			t.Errorf("%s is shown as %s", line, got)
		}
	}
}
