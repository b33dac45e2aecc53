package resp

import (
	"maps"
	"testing"
)

func TestParseInfo(t *testing.T) {
	for text, want := range map[string]Info{
		"":                                    {},
		"# Server\r\na:1\r\n\r\n# CPU\r\nb:2": {"a": "1", "b": "2"},
		"a:1\nb:\n":                           {"a": "1", "b": ""},
		"# Note: a heading\r\nno field\r\n":   {},
		"master_host:::1\r\n":                 {"master_host": "::1"},
		"config_file:/a b \r\n":               {"config_file": "/a b "},
		"a:1\r\na:2\r\n":                      {"a": "2"},
	} {
		if got := ParseInfo(text); !maps.Equal(got, want) {
			t.Errorf("ParseInfo(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestInfoValues(t *testing.T) {
	info := ParseInfo("lag:-1\r\nratio:1.5\r\nslave0:ip=::1,port=7\r\ndb0:keys=3,expires=1\r\ndb12:keys=4,expires=0\r\n")
	for name, want := range map[string]int64{"lag": -1, "ratio": 0, "missing": 0} {
		if got := info.Int(name); got != want {
			t.Errorf("Int(%q) = %d, want %d", name, got, want)
		}
	}
	for name, want := range map[string]Info{"slave0": {"ip": "::1", "port": "7"}, "lag": {}, "missing": {}} {
		if got := info.Sub(name); !maps.Equal(got, want) {
			t.Errorf("Sub(%q) = %q, want %q", name, got, want)
		}
	}
	if got := info.KeyCount(); got != 7 {
		t.Errorf("KeyCount() = %d, want 7", got)
	}
}
