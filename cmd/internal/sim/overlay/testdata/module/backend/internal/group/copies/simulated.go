package copies

// Observer is told what all nodes do. It runs in their processes, and must not wait.
type Observer interface {
	Hashing(addr, round string) (skew uint64)
	Compared(master, replica, round string, differs bool)
	Judged(master, finding string)
	Repairing(addr, round string)
	Resynced(addr string, repaired bool)
	ChangedOwnData(addr string)
}

// Observed is nil except in a day.
var Observed Observer

func (r *round) observeHash(c *Copy) { r.sums.Sums[0] += Observed.Hashing(c.Addr(), r.id) }

func (k *comparison) observeRound() {
	for _, n := range k.nodes[1:] {
		Observed.Compared(k.nodes[0].Addr, n.Addr, n.Round, n.differs)
	}
}

func (c *Copy) observeVerdict() { Observed.Judged(c.Addr(), c.Verdict.finding()) }

func (c *Copy) observeChange() {
	if c.Changed {
		Observed.ChangedOwnData(c.Addr())
	}
}

// alarmf gives a day only a notice, because a problem would hide all other reasons why the group is not whole.
func (s *Status) alarmf(kind, format string, args ...any) {
	if Observed != nil {
		s.Conditions.Noticef(kind, format, args...)
	} else {
		s.Conditions.Problemf(kind, format, args...)
	}
}
