package conf

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDurationsWithoutAUnit(t *testing.T) {
	for _, part := range []Part{Node, Sentinel, Proxy} {
		for _, d := range Directives(part) {
			own := d.Type == Duration && !d.long
			if own && isMonitorKey(d) {
				t.Errorf("SENTINEL SET would not warn of %s", d.Name)
			}
			if v, err := d.Parse("100", nil); own && (err != nil || d.Format(v) != "100ms") {
				t.Errorf("%s 100 is %v, %v", d.Name, v, err)
			}
			for _, text := range []string{"100", "0", `"100ms"`} {
				for name, format := range map[string]string{"flag": "", "a.toml": "%s = %s", "a.conf": "%s %s"} {
					r := reader{part: part}
					if format == "" {
						r.flags([]string{"--" + d.Name, strings.Trim(text, `"`)})
					} else if !own {
						continue
					} else if file := filepath.Join(t.TempDir(), name); os.WriteFile(file, fmt.Appendf(nil, format, d.Name, text), 0o600) != nil || r.file(file) != nil {
						t.Fatal("cannot use", file)
					}
					said := fmt.Sprint(gather(part, r.settings).warnings)
					if strings.Contains(said, "has no unit") != (own && text == "100") {
						t.Errorf("%s, %s %s: %s", name, d.Name, text, said)
					}
				}
			}
		}
	}
}
