package manual

import (
	"strconv"
	"testing"

	"holdfast/cmd/internal/testonly/docpage"
)

// The group takes writes and keeps them while each of the three is cut off in turn: both machines as the master, and
// then the witness. It also keeps them when all three sentinels lose their logs.
func TestTwoMachinesAndAWitness(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		s.members = []int{1, 2}
		a, b := s.newMachine(1), s.newMachine(2)
		s.do(docpage.Procedure(t, "deploy.md", "Three machines").With(`, "10.0.0.3"`, "", " 10.0.0.3;", ";"))
		s.do(docpage.Procedure(t, "deploy.md", "Start the group"))
		witness := s.newMachine(3)
		wants(t, s.do(docpage.Procedure(t, "deploy.md", "Add a witness")), "10.0.0.3:26379", "whole: yes")

		if s.master() == b {
			a, b = b, a
		}
		for i, c := range []struct{ lost, left *machine }{{a, b}, {b, a}, {witness, b}} {
			c.lost.host.Detach()
			c.left.await("holdfast cli -p 26379 sentinel ckquorum mymaster", "OK 2 usable")
			c.left.expect(strconv.Itoa(i+1), "incr losses")
			c.lost.host.AttachTo(s.network)
			s.whole()
		}

		recovery := docpage.Procedure(t, "recovery.md", "Most sentinels are lost")
		onWitness := recovery.With("stop holdfast", "stop holdfast-sentinel", "start holdfast", "start holdfast-sentinel", "/data/", "/")
		for i := range 2 {
			s.do(recovery[i : i+1])
			witness.run(onWitness[i].Type())
		}
		a.await("holdfast status", "3 of 3 sentinels", "10.0.0.3:6379")
		a.await("holdfast cli -p 26379 sentinel reset mymaster 10.0.0.3:6379 && echo sent", "sent")
		wants(t, s.do(recovery[2:]), "whole: yes")
		a.expect("hahahahah 3", "mget abc losses")
	})
}
