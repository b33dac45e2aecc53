package floating

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var wholeTable = flag.Bool("floating.ailing", false, "play every fault of an ailing machine in every role, and hold it to the promised gap")

const (
	promisedGap = 5 * time.Second
	faultLasts  = 9 * time.Second
	timeToReact = 3 * time.Second // how long a test watches for something that the group must not do
)

// roles describe the ailing machine.
type roles int

const (
	asMaster roles = 1 << iota
	asLeader
	asHolder
	asWitness
	besideWitness // it is one of two machines
)

func (r roles) has(anyOf roles) bool { return r&anyOf != 0 }

func (r roles) String() string {
	var names []string
	for i, name := range []string{"master", "leader", "holder", "witness", "beside_witness"} {
		if r.has(1 << i) {
			names = append(names, name)
		}
	}
	if names == nil {
		return "none"
	}
	return strings.Join(names, "_")
}

type ailingRow struct {
	ailment string
	roles   roles
}

func (r ailingRow) String() string { return fmt.Sprint(r.ailment, "_", r.roles) }

func ailingRows() (rows []ailingRow) {
	if !*wholeTable {
		return []ailingRow{{"cable", asHolder}, {"firewall", asLeader | asHolder}, {"packets", asMaster | asHolder}}
	}
	for _, name := range slices.Sorted(maps.Keys(ailments)) {
		for r := range (asMaster | asLeader | asHolder) + 1 {
			rows = append(rows, ailingRow{name, r})
		}
	}
	return append(rows, []ailingRow{
		{"firewall", asLeader | asWitness},
		{"firewall", asLeader | besideWitness}, {"firewall", asMaster | asLeader | besideWitness},
		{"packets", asHolder | besideWitness}, {"packets", asMaster | asHolder | besideWitness},
	}...)
}

func TestAilingMachine(t *testing.T) {
	if !*wholeTable {
		testkit.Long(t)
	}
	testkit.RequireProgram(t, "nft")
	harness.Parallel(t)
	for _, r := range ailingRows() {
		t.Run(r.String(), func(t *testing.T) { onBridge(t, r.play) })
	}
}

func (r ailingRow) play(t *testing.T) {
	g := r.start(t)
	tr := startTraffic(g)
	ailing := g.cast(r.roles, tr)
	healthy := g.others(ailing)[0]
	defer tr.audit(healthy)
	stays := g.pin(healthy)
	for _, m := range g.machines {
		m.relevant = len(m.log.String())
	}

	heal := ailments[r.ailment].cause(ailing)
	r.measure(tr)
	if !*wholeTable {
		return
	}
	if r.roles.has(asHolder) {
		stays = g.pin(healthy)
	}
	stays("during the fault")

	heal()
	g.whole()
	throughout(timeToReact, func() { stays("after the fault") })
	tr.works()
	for _, m := range g.machines {
		if ailing.isWitness && strings.Contains(m.log.String()[m.relevant:], "+write-acks-degraded") {
			t.Errorf("%s logs that write-acks was lowered", m.name)
		}
	}
}

func (r ailingRow) start(t *testing.T) *group {
	g := newGroup(t, floating4, floats(floating4))
	if prepare := ailments[r.ailment].prepare; prepare != nil {
		prepare(g)
	}
	if r.roles.has(asWitness | besideWitness) {
		g.startWithWitness()
		return g
	}
	return g.start()
}

// measure checks the gaps in the service from now on. It follows a gap that is open at the end until that closes
// or exceeds the limit.
func (r ailingRow) measure(tr *traffic) {
	began, lasts, limit := time.Now(), faultLasts, promisedGap
	if !*wholeTable {
		lasts, limit = 0, slack(promisedGap)
	}
	var kept, fresh time.Duration
	testkit.Eventually(tr.t, "the gaps are known", func() bool {
		kept, fresh = tr.kept.gap(began), tr.fresh.gap(began)
		return tr.servedSince(began.Add(lasts)) || time.Since(began) > lasts && max(kept, fresh) > limit
	})
	tr.t.Logf("gap of %v: %.2f s on the kept connection, %.2f s for new ones", r, kept.Seconds(), fresh.Seconds())
	if max(kept, fresh) > limit {
		tr.t.Fatalf("the limit is %v", limit)
	}
}

// cast returns a machine that has exactly these roles, in a whole group that serves the traffic.
func (g *group) cast(r roles, tr *traffic) (m *machine) {
	harness.Await(g.t, 20*time.Second, fmt.Sprint("a machine has the roles ", r), func() error {
		holder := g.whole()
		if m = holder; r.has(asWitness) {
			m = g.witness
		} else if !r.has(asHolder) {
			m = g.others(holder)[0]
		}
		if m.isWitness && m.leads() {
			g.checkNoNoticeOfWitness()
		}
		tr.works()
		heir := map[bool]*machine{true: m, false: g.others(m)[0]}
		switch {
		case m.isMaster() != r.has(asMaster):
			to := heir[r.has(asMaster)]
			g.makeMaster(to)
			_, err := to.ask(6379, "CONFIG", "SET", "replica-priority", "100")
			harness.Must(g.t, err)
		case m.leads() != r.has(asLeader):
			for _, from := range append(g.others(m), m, g.witness) {
				if from != nil && from.leads() {
					from.ask(26379, "HOLDFAST", "LEAD", "TRANSFER", heir[r.has(asLeader)].IP) // the next round sees a failure
					break
				}
			}
		case g.holder() == holder:
			g.t.Logf("%s ails at %s; the holder is %s, and the master %s", m.name, time.Now().Format("15:04:05.000"),
				holder.name, g.theOne("master", (*machine).isMaster).name)
			return nil
		}
		return errors.New("not yet")
	})
	return m
}

// checkNoNoticeOfWitness takes some seconds, because a new leader gives the proxies time to report.
func (g *group) checkNoNoticeOfWitness() {
	notice := regexp.MustCompile(regexp.QuoteMeta(g.witness.IP) + ` .*(floating|proxy)`)
	throughout(timeToReact, func() {
		if out, _ := g.machines[0].status(); notice.MatchString(out) && !g.t.Failed() {
			g.t.Errorf("status misses a proxy at the witness:\n%s", out)
		}
	})
}

// Each port is checked by itself, and the checks of the one for TLS leave no trace in the log.
func TestFirewallClosesTheTLSPort(t *testing.T) {
	testkit.Long(t)
	testkit.RequireProgram(t, "nft")
	onBridge(t, func(t *testing.T) {
		harness.Shell(t, "%s ca create /run/ca.pem", program)
		g := newGroup(t, floating6, floats(floating6), `tls-group-ca = "/run/ca.pem"`)
		holder := g.start().whole()
		holder.Shell(`nft 'table ip6 ailing { chain received { type filter hook input priority 0; tcp dport 6381 reject with tcp reset; }; }'`)
		holder.awaitLogged("the holder cannot serve: its port 6381", 1)
		for _, m := range g.machines {
			if strings.Contains(m.log.String(), "does not use TLS") {
				t.Errorf("%s takes a check for a client's mistake", m.name)
			}
		}
	})
}

func TestStatusSeesPulledCables(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		g := newGroup(t, floating4)
		g.withClientNetwork()
		holder := g.start().whole()
		others := g.others(holder)
		plugIn := []func(){others[0].pullClientCable(), others[1].pullClientCable()}
		g.awaitVerdicts("only the holder has its cable", true, false)

		stays := g.pin(holder)
		plugInHolder := holder.pullClientCable()
		g.awaitVerdicts("no machine has its cable", false, false)
		throughout(timeToReact, func() { stays("without any cable") })

		plugInHolder()
		for _, f := range plugIn {
			f()
		}
		g.awaitVerdicts("all have their cables again", true, true)
		startTraffic(g).works()
	})
}

// awaitVerdicts waits until status gives these verdicts on each machine, with an exit status that fits them.
func (g *group) awaitVerdicts(when string, serving, whole bool) {
	g.t.Helper()
	for _, m := range g.machines {
		harness.Await(g.t, 20*time.Second, fmt.Sprintf("status at %s sees that %s", m.name, when), func() error {
			out, err := m.status()
			says := func(verdict string, yes bool) bool {
				return strings.Contains(out, verdict+": ") && strings.Contains(out, verdict+": yes") == yes
			}
			if !says("serving", serving) || !says("whole", whole) || !serving && err == nil || whole && err != nil {
				harness.Sleep(200)
				return fmt.Errorf("%v: %s", err, out)
			}
			return nil
		})
	}
}
