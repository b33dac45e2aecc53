package backend_test

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// setupAllocations counts the allocations in package groupsetup and in all that it calls. It leaves out the parsing of
// a replica's report, which needs no engine lock. It also leaves out the file with the setup, which may still be catching
// up with earlier commands; TestChangeCostsWhatItChanges covers that.
func setupAllocations() (n int64) {
	runtime.GC()
	size, _ := runtime.MemProfile(nil, true)
	records := make([]runtime.MemProfileRecord, 2*size+100)
	size, _ = runtime.MemProfile(records, true)
	for _, r := range records[:size] {
		var inSetup, parses, stores bool
		for frames, more := runtime.CallersFrames(r.Stack()), true; more; {
			var f runtime.Frame
			f, more = frames.Next()
			inSetup = inSetup || strings.Contains(f.Function, "/groupsetup.")
			parses = parses || strings.HasSuffix(f.Function, "(*reports).of")
			stores = stores || strings.Contains(f.Function, "(*Setup).Capture")
		}
		if inSetup && !parses && !stores {
			n += r.AllocObjects
		}
	}
	return n
}

// cost returns what a story and the nodes' next checks allocate for the setup, and the bytes that they add to the stream.
func (g *filedGroup) cost(story string) (allocations int64, streamed int) {
	finish := func() (offset int) {
		g.lead.node.UserNotices()
		g.tell("SET barrier 1")
		for _, n := range g.running() {
			n.node.UserNotices()
		}
		offset, _ = strconv.Atoi(g.lead.info("master_repl_offset"))
		return offset
	}
	from, before := finish(), setupAllocations()
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 1
	g.tell(story)
	to := finish()
	return setupAllocations() - before, to - from
}

// Work for each user would take at least one allocation for it at each of the three nodes, or 40 bytes of the stream,
// which also grows with time. The test profiles the whole process, so it is not parallel.
func TestCostsDoNotGrowWithTheUsers(t *testing.T) {
	testkit.Long(t)
	const users = 2000
	g := newFiledGroup(t, "users.acl")
	lines := []string{"a:1"}
	var commands [][]string
	for i := range users {
		lines, commands = append(lines, fmt.Sprintf("filed%d:p", i)), append(commands, []string{"ACL", "SETUSER", fmt.Sprint("made", i)})
	}
	g.tell("012 reload " + strings.Join(lines, " ") + "; ACL SAVE")
	doAll(t, g.lead.data, commands...)
	g.tell("= a:1")
	for _, story := range []string{
		"ACL SETUSER new on; ACL SETUSER made1 on; ACL DELUSER new",
		"ACL SETUSER filed1 off; ACL SETUSER filed1 on; ACL SETUSER filed2 off; HOLDFAST CONFIG RESET user:filed2; ACL DELUSER filed3",
		"1 lead",
	} {
		allocations, streamed := g.cost(story)
		if t.Log(story, allocations, streamed); allocations > 2*users || streamed > 10*users {
			t.Errorf("%s takes %d allocations, and %d bytes of the stream", story, allocations, streamed)
		}
	}
}
