package days

import (
	"cmp"
	"encoding/json"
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

// verdict is one of the claims about a group, under its names in `holdfast status`, on the page and in the metrics.
type verdict struct{ status, page, metric string }

var (
	serving          = verdict{"serving", "serving", "serving"}
	failoverPossible = verdict{"failover possible", "failover", "failover_possible"}
)

// source reports whether a machine claims a verdict, and what it has said.
type source func(m *machine, v verdict) (yes bool, report string)

var sources = []source{askStatus, askPage, askMetrics}

// askStatus takes the exit status for every verdict if the program is a release that prints none.
func askStatus(m *machine, v verdict) (bool, string) {
	report, err := m.run("status")
	if _, rest, printed := strings.Cut(report, "\n  "+v.status+": "); printed {
		return strings.HasPrefix(rest, "yes"), report
	}
	return err == nil, report
}

func askPage(m *machine, v verdict) (bool, string) {
	var page struct {
		Verdicts map[string]struct{ Answer, Reason string }
	}
	text, err := m.get("/live.json")
	err = cmp.Or(err, json.Unmarshal([]byte(text), &page))
	return page.Verdicts[v.page].Answer == "yes", fmt.Sprintf("the page of %s: %v (%v)", m, page.Verdicts, err)
}

func askMetrics(m *machine, v verdict) (bool, string) {
	text, err := m.get("/metrics")
	lines := regexp.MustCompile(`(?m)^holdfast_proxy_verdict.*`).FindAllString(text, -1)
	return slices.Contains(lines, fmt.Sprintf("holdfast_proxy_verdict{verdict=%q} 1", v.metric)), fmt.Sprintf("the metrics of %s: %v (%v)", m, lines, err)
}

// keepsClaiming reports whether two answers of a source agree on a verdict. A single one may be about a state
// that was about to end.
func keepsClaiming(ask source, m *machine, v verdict) (yes bool, report string) {
	if yes, _ = ask(m, v); !yes {
		return false, ""
	}
	time.Sleep(time.Second)
	return ask(m, v)
}

// endure lets a fault last until the group has noticed it. Then it asks one of these machines for its verdicts,
// and does what they claim.
func (d *day) endure(witnesses []*machine) {
	time.Sleep(3 * time.Second)
	d.linger(2 * time.Second)
	m, ask := pick(d, witnesses), pick(d, sources)
	d.testServing(ask, m)
	if t, err := d.topology(); err == nil && t.Degraded && t.WriteAcks == 0 {
		if report, err := m.run("status"); err == nil && d.writeAcks() == 0 {
			d.Fatalf("status succeeds although each write has one copy:\n%s", report)
		}
	}
	if d.oneIn(4) {
		return
	}
	if yes, report := keepsClaiming(ask, m, failoverPossible); yes {
		d.testFailover(report)
	}
}

func (d *day) testServing(ask source, m *machine) {
	if yes, _ := ask(m, serving); !yes {
		return
	}
	d.count("~ tested: serving")
	if err := d.clients.write(m, 15*time.Second); err != nil {
		if yes, report := keepsClaiming(ask, m, serving); yes && d.clients.write(m, 15*time.Second) != nil {
			d.Fatalf("%v, in spite of this:\n%s", err, report)
		}
	}
}

// checkWholeVerdicts checks that a whole group says so everywhere. Otherwise a source that never claims
// anything would pass all other tests.
func (d *day) checkWholeVerdicts() {
	m := pick(d, d.members)
	d.await("every source gives the verdicts of a whole group", func() error {
		for _, ask := range sources {
			for _, v := range []verdict{serving, failoverPossible} {
				if yes, report := ask(m, v); !yes {
					return fmt.Errorf("%q is missing in %s", v.status, report)
				}
			}
		}
		_, err := m.get("/livez")
		return err
	})
}

// testFailover kills the master's whole machine, and starts it again once the others serve.
func (d *day) testFailover(report string) {
	d.count("~ tested: failover possible")
	master := d.master()
	d.knockOut(master)
	d.clients.awaitService(fmt.Sprintf("only %s was killed after this:\n%s\n", master, report), without(d.members, master)...)
	d.revive(master)
}

// testWhole sometimes restarts a machine at once after `status --wait` has succeeded.
func (d *day) testWhole() {
	switch d.IntN(6) {
	case 0:
		d.testFailover("status --wait has succeeded")
	case 1, 2:
		d.count("~ tested: whole")
		m := pick(d, d.members)
		d.takeDown(m)
		d.clients.awaitService(fmt.Sprintf("only %s went down after status --wait had succeeded", m), without(d.members, m)...)
		d.revive(m)
	default:
		return
	}
	d.awaitWhole()
}

// knockOut ends a machine without warning.
func (d *day) knockOut(m *machine) {
	if d.oneIn(2) {
		d.note("%s crashes", m)
		m.crash()
	} else {
		d.note("%s vanishes", m)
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
	m.Reconnect()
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
		d.checkHarmless(m, report)
		if advice := settingAdvice.FindString(report); advice != "" {
			if !d.resized {
				d.Fatalf("the defaults do not suit a new group:\n%s", report)
			}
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
	access := view.Access{Sentinels: view.Login{Password: d.password}, TLS: d.tls}
	return view.AskTopology(view.WithAccess(d.Context(), access), addrs(running, sentinelPort), up.Group)
}

func (d *day) memberAt(addr string) *machine {
	name, _, _ := net.SplitHostPort(addr)
	if i := slices.IndexFunc(d.members, func(m *machine) bool { return m.name == name || m.IP == name }); i >= 0 {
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
