package protocol

// FeatureLevel says which kinds of data, records and messages a group may use. A node that does not know
// a group's level could apply neither its replication stream nor its snapshots.
type FeatureLevel int

// The feature levels. Each includes the lower ones.
const (
	BaseLevel        FeatureLevel = iota // what all releases know
	FieldExpiryLevel                     // hash fields with a time to live
	Release030Level                      // all records and messages that are new in 0.3.0
	Release040Level                      // all records and messages that are new in 0.4.0

	// NewestLevel is the highest feature level that 0.3.0 knows.
	//
	// Deprecated: Use HighestLevel.
	NewestLevel = Release030Level
)

// HighestLevel returns the highest feature level that this release knows.
func HighestLevel() FeatureLevel { return Release040Level }

// CapFieldExpiry is the capability of a node or sentinel that knows FieldExpiryLevel and the request FEATURES.
const CapFieldExpiry = "fieldexpiry"

// CapRelease030 is the capability of a node or sentinel that knows Release030Level. It is the release's only one.
const CapRelease030 = "0.3.0"

// CapRelease040 is the capability of a node or sentinel that knows Release040Level. Such a node also takes a Grant with
// PROBE and LINK.
const CapRelease040 = "0.4.0"

// Capability returns the capability of a node or sentinel that knows the level. Above FieldExpiryLevel it is
// the number of the release that added the level.
func (l FeatureLevel) Capability() string {
	switch {
	case l >= Release040Level:
		return CapRelease040
	case l == Release030Level:
		return CapRelease030
	}
	return CapFieldExpiry
}

// CapTransfer is the capability of a sentinel to pass the lead on when it gets LEAD TRANSFER.
const CapTransfer = "transfer"

// KnownLevel returns the highest feature level that the node knows.
func (h HelloReply) KnownLevel() FeatureLevel {
	level := HighestLevel()
	for level > BaseLevel && !h.Can(level.Capability()) {
		level--
	}
	return level
}

// GroupFeatures is what the sentinels tell a node in the request FEATURES.
type GroupFeatures struct {
	Level    FeatureLevel // the committed level
	Obstacle string       // why the level cannot be raised, and what to do; empty if it can
}

// NodeFeatures is the part of the reply to PROBE that concerns the feature level.
type NodeFeatures struct {
	Group  GroupFeatures // what the node knows about its group
	Wanted FeatureLevel  // the level that a client's command or a directive has asked for
	Used   FeatureLevel  // the level that the node's data needs
}

func (w *fieldWriter) features(f NodeFeatures) {
	if f != (NodeFeatures{}) {
		w.number("feature-level", int64(f.Group.Level))
		w.text("feature-obstacle", f.Group.Obstacle)
		w.number("feature-level-wanted", int64(f.Wanted))
		w.number("feature-level-used", int64(f.Used))
	}
}

func (r *fieldReader) features() NodeFeatures {
	return NodeFeatures{
		Group:  GroupFeatures{Level: r.level("feature-level"), Obstacle: r.optional("feature-obstacle")},
		Wanted: r.level("feature-level-wanted"),
		Used:   r.level("feature-level-used"),
	}
}

// level reads a feature level. An absent field means BaseLevel.
func (r *fieldReader) level(name string) FeatureLevel {
	if !r.has(name) {
		return BaseLevel
	}
	return FeatureLevel(r.number(name))
}
