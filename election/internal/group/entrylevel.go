package group

// The levels of the log: what its entries may hold beyond those of released sentinels,
// whose level is 0.
const (
	LevelFounding = 2 // the holders of Belong, the kind move
	LevelMembers  = 3 // the kinds leave, free and remove, and lists of sentinels that differ from the files'

	// LevelProgress adds only fields and values that a sentinel of LevelMembers can skip without
	// reaching another decision, and no kinds. So a sentinel can go back to that level.
	LevelProgress = 4

	// KnownLevel is the newest that this program can read.
	KnownLevel = LevelProgress
)

// Raise lets sentinels write entries of a level into the log. The leader proposes it when
// every member has reported that its program knows that level; until then it writes
// only what released sentinels can read, and any of them can lead.
type Raise struct {
	Level int `json:"level"`
	// Foundings names the founding of each group (see Group) that is older than the
	// level 2, by group.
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
