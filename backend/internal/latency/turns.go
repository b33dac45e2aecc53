package latency

// Turns holds statistics about event loop iterations ("turns"). Each batch of a client's requests and
// each run of the node's periodic maintenance counts as one iteration. All times are in ns.
type Turns struct {
	Count        int64
	Total        int64 // total time of all iterations
	Longest      int64
	Commands     int64 // time spent in commands
	Cron         int64 // time spent in the node's periodic maintenance
	MostCommands int64 // most commands in one iteration
}

// Add records an iteration with its duration in ns and its number of commands.
func (t *Turns) Add(ns, commands int64) {
	t.Count++
	t.Total += ns
	t.Longest = max(t.Longest, ns)
	t.MostCommands = max(t.MostCommands, commands)
}

// AddCron records ns nanoseconds of the node's periodic maintenance. One maintenance run may be split
// into several parts; only the first part counts as an event loop iteration.
func (t *Turns) AddCron(ns int64, first bool) {
	t.Add(ns, 0)
	t.Cron += ns
	if !first {
		t.Count--
	}
}
