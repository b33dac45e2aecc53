package days

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// claims reports whether `holdfast status` on the machine gives a verdict. Releases that do not print the
// verdicts claim them all with their exit status.
func claims(m *machine, verdict string) (yes bool, report string) {
	report, err := m.run("status")
	if _, rest, printed := strings.Cut(report, "\n  "+verdict+": "); printed {
		return strings.HasPrefix(rest, "yes"), report
	}
	return err == nil, report
}

// keepsClaiming reports whether two runs of status agree on a verdict. A single run may have seen a state that
// was about to end.
func keepsClaiming(m *machine, verdict string) (yes bool, report string) {
	if yes, _ = claims(m, verdict); !yes {
		return false, ""
	}
	time.Sleep(time.Second)
	return claims(m, verdict)
}

// endure lets a fault last until the group has noticed it. Then it asks one of these machines for its verdicts,
// and does what they claim.
func (d *day) endure(witnesses []*machine) {
	time.Sleep(3 * time.Second)
	d.linger(2 * time.Second)
	m := pick(d, witnesses)
	d.testServing(m)
	if d.oneIn(3) {
		return
	}
	if yes, report := keepsClaiming(m, "failover possible"); yes {
		d.testFailover(report)
	}
}

func (d *day) testServing(m *machine) {
	if yes, _ := claims(m, "serving"); !yes {
		return
	}
	d.count("~ tested: serving")
	if err := d.clients.write(m, 30*time.Second); err != nil {
		if yes, report := claims(m, "serving"); yes {
			d.Fatalf("%v, although status says:\n%s", err, report)
		}
	}
}

// testFailover kills the master's whole machine, and starts it again once the others serve.
func (d *day) testFailover(report string) {
	d.count("~ tested: failover possible")
	master := d.master()
	d.knockOut(master)
	d.clients.awaitService(fmt.Sprintf("only %s was killed after status had said:\n%s\n", master, report), without(d.members, master)...)
	d.revive(master)
}

// testWhole sometimes restarts a machine at once after `status --wait` has succeeded.
func (d *day) testWhole() {
	if !d.oneIn(3) {
		return
	}
	d.count("~ tested: whole")
	m := pick(d, d.members)
	d.takeDown(m)
	d.clients.awaitService(fmt.Sprintf("only %s went down after status --wait had succeeded", m), without(d.members, m)...)
	d.revive(m)
	d.awaitWhole()
}

// knockOut ends a machine without warning.
func (d *day) knockOut(m *machine) {
	if d.oneIn(2) {
		d.note("%s crashes", m)
		m.crash()
	} else {
		d.note("%s loses power", m)
		m.vanish()
	}
}

// takeDown ends a machine in any way.
func (d *day) takeDown(m *machine) {
	if d.oneIn(2) {
		d.knockOut(m)
		return
	}
	d.note("%s is stopped", m)
	m.stop()
}

func (d *day) revive(m *machine) {
	d.note("%s is started", m)
	m.reconnect()
	m.start()
}

// awaitWhole waits until `holdfast status --wait` succeeds, and the group has exactly the day's members. On the
// way, it follows the advice of status on the group's settings.
func (d *day) awaitWhole() {
	d.Helper()
	m := pick(d, d.members)
	d.await("the group is whole", func() error {
		if err := d.hasOtherMembers(); err != nil {
			report, _ := m.run("status")
			return fmt.Errorf("%w\n%s", err, report)
		}
		report, err := m.run("status", "--wait", "2s")
		if advice := settingAdvice.FindString(report); advice != "" {
			d.note("status advises %s", advice)
			m.do(sentinelPort, 10*time.Second, strings.Fields(advice)...) // if it fails, the advice stays
			return fmt.Errorf("it advises %s:\n%s", advice, report)
		}
		return err
	})
}

var settingAdvice = regexp.MustCompile(`SENTINEL SET ` + up.Group + `( (quorum|write-acks) [1-9])+`)

func (d *day) hasOtherMembers() error {
	t, err := d.topology()
	if err != nil {
		return err
	}
	for _, addrs := range [][]string{view.Members(t), t.Sentinels} {
		if len(addrs) != len(d.members) || slices.ContainsFunc(addrs, func(addr string) bool { return d.memberAt(addr) == nil }) {
			return fmt.Errorf("the group has %v instead of the machines %v", addrs, d.members)
		}
	}
	return nil
}

func (d *day) topology() (*topology.Topology, error) {
	running := slices.DeleteFunc(slices.Clone(d.members), func(m *machine) bool { return !m.runs() })
	return view.AskTopology(view.WithPassword(d.Context(), d.password), addrs(running, sentinelPort), up.Group)
}

func (d *day) memberAt(addr string) *machine {
	name, _, _ := net.SplitHostPort(addr)
	if i := slices.IndexFunc(d.members, func(m *machine) bool { return m.name == name || m.ip == name }); i >= 0 {
		return d.members[i]
	}
	return nil
}

// master waits until a master serves, and returns its machine.
func (d *day) master() (m *machine) {
	d.Helper()
	d.await("a master serves", func() error {
		t, err := d.topology()
		if err != nil {
			return err
		}
		if m = d.memberAt(t.Master.Addr); m == nil || !t.Serves() {
			return fmt.Errorf("the master is %q, in the phase %s: %s", t.Master.Addr, t.Phase, t.Reason)
		}
		return nil
	})
	return m
}
