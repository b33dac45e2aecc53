package redissentinel

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

// The fields are those with which Valkey 9.1 describes the master during SENTINEL FAILOVER COORDINATED.
func TestCoordinatedFailoverIsRecognized(t *testing.T) {
	array := func(text string) (v resp.Value) {
		for word := range strings.FieldsSeq(text) {
			v.Elems = append(v.Elems, resp.Value{Text: word})
		}
		return v
	}
	const master = "ip a port 1 flags master,failover_in_progress,coordinated_failover "
	for _, c := range []struct {
		fields, named string
		want          Stage
	}{
		{"config-epoch 0 failover-state wait_start", "a", Electing},
		{"config-epoch 1 failover-state reconf_slaves", "b", Idle},
	} {
		r, err := ParseReport([...]resp.Value{array(master + c.fields), array(c.named + " 1"), {}, {}})
		if err != nil || !r.Coordinated || r.Stage != c.want || r.Master.Addr != c.named+":1" {
			t.Errorf("%s: got %+v, %v", c.fields, r, err)
		}
	}
}
