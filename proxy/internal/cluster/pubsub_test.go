package cluster

import "testing"

func TestMayMatchEvents(t *testing.T) {
	for pattern, want := range map[string]bool{
		"*": true, "?_key*": true, "__key*__:*": true, "__keyspace@0__:user*": true, "__keyevent@0__:del": true, `\__key*`: true,
		"": false, "__key": false, "__keyboard*": false, "news.*": false,
	} {
		if got := MayMatchEvents(pattern); got != want {
			t.Errorf("MayMatchEvents(%q) = %v", pattern, got)
		}
	}
}
