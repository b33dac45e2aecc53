package conf

// Part is a bit set of Holdfast's three components: node, sentinel and proxy.
type Part uint8

// These constants identify Holdfast's components, individually and as a set of all three.
const (
	Node Part = 1 << iota
	Sentinel
	Proxy

	All = Node | Sentinel | Proxy
)

// String returns the component's name as used on the command line, or "part" if p is not exactly one
// component.
func (p Part) String() string {
	switch p {
	case Node:
		return "node"
	case Sentinel:
		return "sentinel"
	case Proxy:
		return "proxy"
	}
	return "part"
}

// Flag is a set of a directive's properties.
type Flag uint8

const (
	// Mutable directives can be changed by CONFIG SET while the component runs.
	Mutable Flag = 1 << iota
	// Hidden directives are returned by CONFIG GET only when requested by exact name, never for a glob
	// pattern. They appear in no sample file.
	Hidden
	// Secret values must be kept out of logs, SLOWLOG and MONITOR.
	Secret
	// Repeated directives may occur on several lines of one source, and their values accumulate. For other
	// directives the last line wins.
	Repeated
	// Protected directives need enable-protected-configs before CONFIG SET changes them.
	Protected
	// Steady directives cannot be changed at run time, but CONFIG SET succeeds if it gives their
	// current value, so that tools can write back what they read. Only directives that Redis lacks
	// have this flag, because Redis rejects every CONFIG SET of an immutable directive.
	Steady
	// Volatile directives name an external resource, such as a file, that may have changed. Setting the same
	// value again counts as a change.
	Volatile
	// Required directives have no default and must be given.
	Required
)

// Directive describes one configuration directive. It is a row of the directive table.
type Directive struct {
	Name     string   // kebab-case, prefixed by its TOML table ("raft.id"); per-group directives start with "monitor."
	Alias    string   // an older name of the directive, which is also accepted
	Type     Type     // decides how the text is read and printed
	Default  string   // the default value, as it would be written in a file
	Redis    string   // Redis's default, if it differs in a way that matters
	Min, Max int64    // inclusive bounds of the value, in the unit of Type; Max 0 means no upper bound
	Enum     []string // the allowed values, if Type is Enum or Words
	In       Part     // the components that accept the directive
	Flags    Flag
	OfGroup  bool   // CONFIG SET on a group's master applies it to every node; otherwise it is per node
	Inert    string // if not empty, why the directive has no effect; it is accepted for compatibility with Redis
	Always   string // for a directive without effect, the value that describes Holdfast's fixed behavior
	Doc      string // a one-line description of the directive

	// Check, if not nil, validates or normalizes a parsed value as Redis does. For a directive that
	// has no effect (Inert is set), it applies only to CONFIG SET, not to files.
	Check func(value any) (any, error)

	// long marks a Duration that people think of in hours or days. It accepts "7d", and needs a unit: a 7 that
	// was read as milliseconds would delete a week of backups.
	long bool
}

// Has reports whether all of the flags are set.
func (d *Directive) Has(f Flag) bool { return d.Flags&f == f }

// Settable reports whether CONFIG SET may change the directive in a running component.
func (d *Directive) Settable() bool { return d.Has(Mutable) }
