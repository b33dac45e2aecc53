package route

import (
	"testing"

	"holdfast/backend/command"
)

func TestReadCost(t *testing.T) {
	get := command.Named("get")
	for _, c := range []struct {
		cmd         string
		size, every int // every so many replies, one to cmd has this size; the others are to small GETs
		atReplica   bool
	}{
		{"get", 64, 1, false}, {"get", 1 << 10, 1, false}, {"get", 16 << 10, 1, true}, {"mget", 16 << 10, 10, true},
		{"get", 10 << 20, 200, false}, {"hgetall", 64, 2, true}, {"hgetall", 64, 50, false}, {"eval", 16 << 10, 1, false},
	} {
		var cost ReadCost
		for i := range 1000 {
			if i%c.every == 0 {
				cost.Note(command.Named(c.cmd), c.size)
			} else {
				cost.Note(get, 64)
			}
		}
		if got := cost.FavorsReplica(get); got != c.atReplica {
			t.Errorf("%+v: FavorsReplica = %v", c, got)
		}
	}
	if idle := new(ReadCost); !idle.FavorsReplica(command.Named("lrange")) {
		t.Error("a slow read stays at the master")
	}
}
