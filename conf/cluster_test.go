package conf

import (
	"strings"
	"testing"
)

func TestClusterDirectives(t *testing.T) {
	for flags, want := range map[string]string{
		"":                              "reads: master",
		"--read-policy prefer-replica":  "reads: prefer-replica",
		"--master a:1":                  "cannot be combined with master",
		"--sentinels a:1":               "cannot be combined with sentinels",
		"--replicas a:1":                "replicas are discovered",
		"--cluster-address-map a=::1":   "reads: master",
		"--cluster-address-map a:1=b:2": "reads: master",
		"--cluster-address-map a:1":     "an entry must be",
		"--cluster-address-map a:1=b":   "an entry must be",
		"--cluster-address-map a:1=b:0": "an entry must be",
		"--cluster-address-map a=b,c=d": "an entry must be",
	} {
		var got string
		if s, err := New[ProxyConfig](strings.Fields("--cluster seed:1 " + flags)...); err != nil {
			got = err.Error()
		} else {
			got = "reads: " + s.Config().ReadPolicy
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", flags, got, want)
		}
	}
}
