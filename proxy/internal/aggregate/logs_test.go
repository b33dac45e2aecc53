package aggregate

import (
	"fmt"
	"maps"
	"testing"

	"holdfast/backend/resp"
)

// answerOf is the answer of a node, in RESP.
func answerOf(t *testing.T, place int, reply string) Reply {
	t.Helper()
	v, err := resp.Parse([]byte(reply))
	if err != nil {
		t.Fatal(err)
	}
	return Reply{Index: place, Value: v}
}

func slowEntryOf(id, at int, words ...string) string {
	return fmt.Sprintf("*6\r\n:%d\r\n:%d\r\n:10000\r\n%s$1\r\na\r\n$0\r\n\r\n", id, at, resp.AppendCommand(nil, words...))
}

func TestSlowLogOfAllNodes(t *testing.T) {
	master := answerOf(t, 1, "*2\r\n"+slowEntryOf(1, 1002, "SET", "k", "v")+slowEntryOf(0, 1000, "GET", "a"))
	replica := answerOf(t, 0, "*4\r\n"+slowEntryOf(3, 1003, "INFO")+slowEntryOf(2, 1002, "SET", "k", "v")+slowEntryOf(1, 1002, "GET", "b")+slowEntryOf(0, 1001, "GET", "c"))
	replica.Replica = true
	var order []string
	var ids []int64
	for _, e := range slowEntries([]Reply{master, replica}) {
		order, ids = append(order, fmt.Sprint(e.Elems[3].Strings())), append(ids, e.id)
	}
	if got := fmt.Sprint(order); got != "[[SET k v] [GET b] [GET c] [GET a]]" {
		t.Errorf("the log is %s", got)
	}
	for i := 1; i < len(ids); i++ {
		if ids[i] >= ids[i-1] {
			t.Errorf("ids do not fall: %d", ids)
		}
	}
	master.Replica, replica.Replica = true, false
	if all := slowEntries([]Reply{replica, master}); all[len(all)-1].id != ids[len(ids)-1] {
		t.Errorf("an id has changed with the master")
	}
}

func TestLatenciesOfAllNodes(t *testing.T) {
	of := func(name string, steps string) string {
		return fmt.Sprintf("*2\r\n$3\r\n%s\r\n*4\r\n$5\r\ncalls\r\n:9\r\n$14\r\nhistogram_usec\r\n%s", name, steps)
	}
	master := answerOf(t, 0, of("get", "*4\r\n:1\r\n:5\r\n:4\r\n:9\r\n"))
	replica := answerOf(t, 1, of("get", "*4\r\n:2\r\n:1\r\n:8\r\n:3\r\n"))
	replica.Replica = true
	if got := histograms([]Reply{master, replica})["get"]; !maps.Equal(got, histogram{1: 5, 2: 6, 4: 10, 8: 12}) {
		t.Errorf("the histogram is %v", got)
	}
	write := answerOf(t, 1, of("set", "*2\r\n:2\r\n:1\r\n"))
	write.Replica = true
	if got := histograms([]Reply{master, write}); len(got) != 1 {
		t.Errorf("the writes of a replica count: %v", got)
	}
	event := func(at, ms, worst int) string {
		return fmt.Sprintf("*1\r\n*4\r\n$4\r\nfork\r\n:%d\r\n:%d\r\n:%d\r\n", at, ms, worst)
	}
	got := latestEvents([]Reply{answerOf(t, 0, event(9, 5, 6)), answerOf(t, 1, event(8, 7, 70))})
	if want := (latencyEvent{9, 5, 70}); got["fork"] != want {
		t.Errorf("the latest event is %v, want %v", got["fork"], want)
	}
}
