package datadir

import (
	"strings"
	"testing"
)

func TestMarksShowWhatTheFileSystemCanTell(t *testing.T) {
	const born, later, never = "2026-03-12T22:03:41.5Z", "2026-03-12T22:03:42Z", "1970-01-01T00:00:00Z"
	for name, tc := range map[string]struct {
		stored, own    Mark
		copied, proved bool
	}{
		"the same file":                         {Mark{1, born, "a"}, Mark{1, born, "a"}, false, true},
		"a copy with the same inode number":     {Mark{1, born, "a"}, Mark{1, later, "a"}, true, false},
		"a btrfs snapshot":                      {Mark{1, born, "a"}, Mark{1, born, "b"}, true, false},
		"the same file without a creation time": {Mark{1, "", ""}, Mark{1, "", ""}, false, false},
		"a copy without a creation time":        {Mark{1, "", ""}, Mark{2, "", ""}, true, false},
		"the same file, created in 1970":        {Mark{1, never, ""}, Mark{1, never, ""}, false, false},
		"a copy, created in 1970":               {Mark{1, never, ""}, Mark{2, never, ""}, true, false},
		"gVisor":                                {Mark{1, never, ""}, Mark{2, never, ""}, false, false},
		"gVisor, with the same number by luck":  {Mark{1, never, ""}, Mark{1, never, ""}, false, false},
		"a copy into gVisor":                    {Mark{1, born, ""}, Mark{1, never, ""}, true, false},
		"a copy from NFS into gVisor":           {Mark{1, "", ""}, Mark{2, never, ""}, true, false},
		"a copy out of gVisor":                  {Mark{1, never, ""}, Mark{1, born, ""}, true, false},
	} {
		copied := tc.stored.showsCopy(tc.own, strings.Contains(name, "gVisor"))
		if proved := !copied && tc.own.Proves(); copied != tc.copied || proved != tc.proved {
			t.Errorf("%s: shown to be a copy: %v; proved to be the original: %v", name, copied, proved)
		}
	}
}
