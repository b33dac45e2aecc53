package conf

import (
	"strings"
	"testing"
)

func TestAddressMapIsCheckedForEveryBackEnd(t *testing.T) {
	for _, backEnd := range []string{"--cluster a:1", "--master a:1", "--sentinels a:1 --group g"} {
		for _, flag := range []string{" --address-map ", " --cluster-address-map "} {
			if s, err := New[ProxyConfig](strings.Fields(backEnd + flag + "a=b")...); err != nil || len(s.Config().ClusterAddressMap) != 1 {
				t.Errorf("%s%s: the entry was not taken: %v", backEnd, flag, err)
			}
			if _, err := New[ProxyConfig](strings.Fields(backEnd + flag + "a:1=b")...); err == nil {
				t.Errorf("%s%s: a malformed entry was accepted", backEnd, flag)
			}
		}
	}
}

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
		"--cluster-address-map a=b,c":   "an entry must be",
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
