package days

import (
	"fmt"
	"strings"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/sim/workload"
)

func hasStandby(d *day) bool { return d.standby != nil }

// installStandby starts a group of one machine at another site.
func (d *day) installStandby() {
	m := d.newMachine()
	d.note("the standby is %s", m)
	m.set("peers", names(m))
	m.set("floating-address", "")
	m.start()
	d.standby = m
	d.followMembers()
}

func (d *day) followMembers(flags ...string) {
	var sources []string
	for _, m := range d.members {
		sources = append(sources, m.name)
	}
	d.await("the standby follows", func() error {
		_, err := d.standby.run(append([]string{"follow", strings.Join(sources, ",")}, flags...)...)
		return err
	})
}

// checkStandby waits until the standby has the group's data. Restarts and lost writes at the source may leave it
// stuck, and then it gets a new copy, as the manual says.
func (d *day) checkStandby() {
	if !hasStandby(d) {
		return
	}
	d.await("the standby has the group's data", func() error {
		info := d.standby.info(nodePort)
		if info["holdfast_site_state"] == "stuck" {
			d.count("~ the standby was stuck")
			d.note("it says: %s", info["holdfast_site_error"])
			d.followMembers("--replace")
		}
		want, err := d.master().do(nodePort, 10*time.Second, "DEBUG", "DIGEST")
		if got, _ := d.standby.do(nodePort, 10*time.Second, "DEBUG", "DIGEST"); err == nil && got.Text != want.Text {
			err = fmt.Errorf("the digests differ, and it is %q (%s)", info["holdfast_site_state"], info["holdfast_site_error"])
		}
		return err
	})
}

// switchSites lets the standby take the writes for a while.
func (d *day) switchSites() {
	harness.Expect(&d.clients.facts.Standby)
	stays := workload.Span{From: time.Now(), Endpoint: d.standby.IP + d.endpointPort()} // some clients keep their connections there
	d.clients.facts.Standby = append(d.clients.facts.Standby, stays)
	d.promote(d.standby)
	d.clients.start([]*machine{d.standby})
	d.clients.awaitService("the standby was promoted", d.standby)
	d.linger(3 * time.Second)
	d.promote(pick(d, d.members))
	d.clients.start(d.members)
}

func (d *day) promote(m *machine) {
	d.note("the site of %s is promoted", m)
	d.await("the site takes over", func() error {
		_, err := m.run("promote")
		return err
	})
}
