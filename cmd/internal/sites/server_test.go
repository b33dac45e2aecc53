package sites

import (
	"testing"

	"holdfast/backend/resp"
)

func TestWhichServersReadTheSnapshot(t *testing.T) {
	for version, want := range map[string][2]bool{ // without and with expiring fields
		"6.2.14": {false, false},
		"7.0.15": {true, false},
		"7.2.4":  {true, false}, // also every Valkey
		"7.4.1":  {true, true},
		"8.0.0":  {true, true},
	} {
		for i, db := range []string{"keys=1,subexpiry=0", "keys=1,subexpiry=1"} {
			if err := checkFormats(resp.Info{"redis_version": version}, resp.Info{"db3": db}); (err == nil) != want[i] {
				t.Errorf("%s, %s: %v", version, db, err)
			}
		}
	}
}
