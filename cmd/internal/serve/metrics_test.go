package serve

import (
	"strings"
	"testing"
)

func TestMetricsAddress(t *testing.T) {
	const open = "--peers a,b,c --protected-mode no "
	for _, c := range []struct{ file, flags, want, refusal string }{
		{"", open, "", ""},
		{"metrics = true", open + "--metrics no", "", ""},
		{"metrics = true", open + "--port-offset 5", ":9125", ""},
		{"metrics = true", open + "--bind a", "a:9120", ""},
		{"metrics = true", open + "--bind 0.0.0.0", "0.0.0.0:9120", ""},
		{"metrics = true", open + "--address a", "a:9120", ""},
		{"", "--peers ::1 --metrics yes", "[::1]:9120", ""},
		{"", open + "--metrics 9120", "", "metrics"},
		{"[proxy]\nmetrics = true", open, "", "above the first table"},
		{"metrics = true", open + "--node.admin=", "", "remove node.admin"},
		{"metrics = true", open + "--proxy.port 9120", "", "would share port 9120"},
	} {
		_, cfg, err := checked(t, t.TempDir(), c.file, c.flags)
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%q %s: got %v, want %q", c.file, c.flags, err, c.refusal)
			}
		} else if must(t, err); cfg.metrics != c.want {
			t.Errorf("%q %s: got %q, want %q", c.file, c.flags, cfg.metrics, c.want)
		}
	}
}
