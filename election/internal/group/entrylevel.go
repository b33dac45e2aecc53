package group

// These constants are versions (levels) of the raft log's format. Each level allows log content that
// sentinels of a lower level cannot interpret. The earliest releases have level 0.
const (
	LevelFounding = 2 // this log format adds the Move command and the field Belong.Holders
	LevelMembers  = 3 // this log format adds the commands Leave, Free and Remove, and changes of the raft membership

	// LevelProgress is a raft log format that adds only new fields and values, not new kinds of
	// entries. A sentinel that knows only the previous format, LevelMembers, can ignore them and still
	// reach the same decisions. A sentinel can therefore be downgraded to such a release.
	LevelProgress = 4

	// LevelFeatures adds the fields Set.FeatureLevel and Node.KnownLevel. It allows the same downgrades as
	// LevelProgress.
	LevelFeatures = 5

	// LevelMachines adds the fields Seal.Unserved and Switch.Unserved. It allows the same downgrades as
	// LevelProgress.
	// It also adds Node.Location, which an earlier release ignores.
	LevelMachines = 6

	// LevelZones adds the fields Node.Zone and Node.PredatesZones. It allows the same downgrades as LevelProgress.
	LevelZones = 7

	// KnownLevel is the newest log format version that this program can read. It rises no further: new
	// entries and fields are gated by the feature level (see State.MissingLevel).
	KnownLevel = LevelZones
)

// Raise upgrades the raft log format to the version Level. The leader proposes it once every voter has
// reported support for that version. Until then the leader writes only entries that older sentinels
// can read, so any of them can still lead.
type Raise struct {
	Level int `json:"level"`
	// Foundings maps each group's name to the value for Group.Founding, an ID that identifies this
	// raft log. It supplies that ID to groups that were created in a log format older than
	// LevelFounding.
	Foundings map[string]string `json:"foundings,omitempty"`
}

func (c *Raise) apply(t *turn) error {
	if c.Level <= t.state.Level {
		return stale("raise", "a level above", t.state.Level, c.Level)
	}
	t.state.Level = c.Level
	for name, founding := range c.Foundings {
		if g := t.state.Groups[name]; g != nil && g.Founding != founding {
			g = g.clone()
			g.Founding = founding
			t.state.Groups[name] = g
		}
	}
	return nil
}
