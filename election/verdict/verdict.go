package verdict

import (
	"fmt"
	"slices"

	"holdfast/backend/protocol"
)

// Answer tells whether a claim holds.
type Answer string

// The answers. Only Yes is a promise.
const (
	Yes     Answer = "yes"
	No      Answer = "no"
	Unknown Answer = "unknown"
)

// Verdict is the answer to one question about a group, with its reason.
type Verdict struct {
	Answer Answer `json:"answer"`
	Reason string `json:"reason"`
}

// Holds reports whether the answer is Yes.
func (v Verdict) Holds() bool { return v.Answer == Yes }

func (a Answer) because(format string, args ...any) Verdict {
	return Verdict{a, fmt.Sprintf(format, args...)}
}

// Verdicts is the result of Judge. The status page depends on the JSON names.
type Verdicts struct {
	Serving  Verdict  `json:"serving"`  // a write through each of the proxies succeeds; at a standby, a read
	Quorum   Verdict  `json:"quorum"`   // the sentinels have a leader, and enough of them can vote
	Failover Verdict  `json:"failover"` // the group would serve again if the master's machine were lost now
	Whole    Verdict  `json:"whole"`    // nothing is missing, so any one machine may be restarted
	Backup   Backup   `json:"backup"`
	Copies   Copies   `json:"copies"`
	Upgrade  Upgrade  `json:"upgrade"`
	Site     Site     `json:"site,omitzero"`
	Reads    Reads    `json:"reads"`
	Latency  Latency  `json:"latency"`
	Floating Floating `json:"floating,omitzero"`
	Outage   Outage   `json:"outage,omitzero"`

	// Healthy is set if the group needs no attention: it has no problem, and is whole or else serves on all running
	// machines and would survive the loss of its master's machine.
	Healthy bool `json:"-"`
	// Leaderless says why the sentinels have no leader, or is "".
	Leaderless string `json:"-"`
	// Absent names a component that is not running in its role, or is nil. Whole requires that, and more.
	Absent error `json:"-"`
	// Findings lists what the components report about the group, and the problems that follow from their state.
	Findings []Finding `json:"-"`
}

// Floating is the floating address and its holder. It is zero while no machine holds one.
type Floating struct {
	Address string `json:"address"`
	Holder  string `json:"holder"`
}

// Finding is a problem or a notice.
type Finding struct {
	From string // such as "node 10.0.0.1:6379"
	protocol.Condition
}

// Judge returns the verdicts on a group.
func Judge(f Facts) Verdicts {
	g := readGroup(f)
	v := g.judge()
	for _, c := range g.differences() {
		v.Findings = append(v.Findings, Finding{"the nodes", c})
	}
	v.Upgrade, v.Reads, v.Copies = g.upgrade(), g.reads(), g.copies()
	v.Latency = JudgeLatency(f)
	resilient := v.Serving.Holds() && v.Failover.Holds()
	untroubled := problemText(v.Findings) == "" && g.goneProxy() == ""
	v.Healthy = resilient && untroubled || wholeAsItIs(f) && !v.Site.Problem
	v.Floating, v.Outage = g.floating(), g.outage(&v)
	if !g.reported && bestInformed(g.Sentinels) == nil {
		g.admitBlindness(&v)
	}
	return v
}

// admitBlindness withdraws the answers of a caller that knows no topology and reaches no sentinel, because the group
// may be sound. Only the failure of a proxy remains a fact.
func (g *group) admitBlindness(v *Verdicts) {
	unseen := Unknown.because("no sentinel answers, so the group cannot be seen from here")
	v.Serving, v.Quorum, v.Failover, v.Whole = unseen, unseen, unseen, unseen
	for _, p := range g.Proxies {
		if why := g.proxyFailure(&p); why != "" {
			v.Serving = No.because("%s", why)
		} else if i := slices.IndexFunc(p.Conditions, stopsWrites); i >= 0 {
			v.Serving = No.because("%s: %s", p.name(), p.Conditions[i].Text)
		}
	}
}

func (g *group) judge() Verdicts {
	v := Verdicts{Findings: g.findings(), Leaderless: g.leaderless, Absent: g.absent(), Site: g.site}
	v.Serving = g.serving(v.Findings)
	v.Quorum = g.quorum()
	v.Failover = g.failover(v.Quorum)
	if i := slices.IndexFunc(v.Findings, func(f Finding) bool { return f.Kind == linkExpired }); i >= 0 {
		v.Failover = No.because("a failover needs new connections; %s: %s", v.Findings[i].From, v.Findings[i].Text)
	}
	v.Whole = g.whole(&v)
	backup, notices := g.backup()
	v.Backup, v.Findings = backup, append(v.Findings, notices...)
	return v
}

// wholeAsItIs reports whether the group is whole, apart from silent addresses of sentinels that are not members.
// Such a sentinel is worth waiting for, because it may be about to join. But it may also have left for good.
func wholeAsItIs(f Facts) bool {
	f.Sentinels = slices.DeleteFunc(slices.Clone(f.Sentinels), func(s Sentinel) bool { return s.Err != nil })
	return readGroup(f).judge().Whole.Holds()
}

// count formats n with the singular or plural of noun.
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
