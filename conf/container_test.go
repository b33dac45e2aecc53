package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestPublishingNeedsAPassword(t *testing.T) {
	for at, isPublic := range map[string]bool{
		"": false, "127.0.0.1:": false, "127.8.0.1:": false, "[::1]:": false, "::1:": false,
		"0.0.0.0:": true, "192.0.2.1:": true, "[::]:": true, "::": true, ":": true, "example.com:": true,
	} {
		t.Setenv(publishedVariable, at)
		t.Setenv("HOLDFAST_ADDRESS", "0.0.0.0:") // only compose.yaml reads it
		if _, err := New[ProxyConfig]("--master", "127.0.0.1:1"); strings.Contains(fmt.Sprint(err), "without a password") != isPublic {
			t.Errorf("published at %q: %v", at, err)
		}
		for _, flag := range []string{"--password", "--requirepass"} {
			if _, err := New[ProxyConfig]("--master", "127.0.0.1:1", flag, "secret"); err != nil {
				t.Errorf("published at %q with %s: %v", at, flag, err)
			}
		}
	}
}
