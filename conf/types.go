package conf

// Type says how a directive's text is read, printed, and stored in a struct field.
type Type uint8

// The directive types. Each comment begins with the Go type of the struct field that stores the value.
const (
	Bool        Type = iota // bool: yes or no
	Int                     // int
	Port                    // int
	Octal                   // int, written in octal
	Size                    // int64: bytes, with b k kb m mb g gb as Redis reads them (k is 1000, kb 1024)
	PercentSize             // int64: a Size, or a percentage held as a negative number
	Duration                // time.Duration: Holdfast's format, 15s or integer milliseconds; bounds in milliseconds
	Seconds                 // time.Duration: written as whole seconds, as in Redis
	Millis                  // time.Duration: written as whole milliseconds, as in Redis
	Micros                  // time.Duration: written as whole microseconds, as in Redis
	String                  // string
	Enum                    // string: one of Directive.Enum
	Events                  // string: classes of keyspace events, in Redis's order
	Addr                    // string: host:port; if Directive.Min is 1, an empty host and port 0 are rejected
	HostPort                // string: host:port, written as Redis does: host and port, or "no one"
	Words                   // []string, each one of Directive.Enum
	List                    // []string
	Addrs                   // []string, each an Addr
	Lines                   // []string, one per line of the file
	Percentiles             // []float64 from 0 to 100
	Save                    // []SavePoint
	Renames                 // []Rename
	Members                 // []Member
	Limits                  // OutputLimits
	Scores                  // []int: the three values of oom-score-adj-values
)

// takesWords reports whether a value of the type may consist of several words on a line.
func (t Type) takesWords() bool { return t == HostPort || t >= Words }

// codec parses and formats the values of one Type. The parse function checks bounds and enums, and
// returns Redis's error texts without the directive's name. Its base argument is the directive's
// current value. Only Limits uses it, because client-output-buffer-limit can set some client classes
// and keep the others.
type codec struct {
	parse  func(d *Directive, text string, base any) (any, error)
	format func(v any) string
}

// codecs has one entry per Type.
var codecs = [...]codec{
	Bool:        {parseBool, formatBool},
	Int:         {parseInt, formatInt},
	Port:        {parsePort, formatInt},
	Octal:       {parseOctal, formatOctal},
	Size:        {parseSize, formatSize},
	PercentSize: {parsePercentSize, formatPercentSize},
	Duration:    {parseDuration, formatDuration},
	Seconds:     unitCodec(1e9),
	Millis:      unitCodec(1e6),
	Micros:      unitCodec(1e3),
	String:      {parseString, formatString},
	Enum:        {parseEnum, formatString},
	Events:      {parseEvents, formatString},
	Addr:        {parseAddr, formatString},
	HostPort:    {parseHostPort, formatHostPort},
	Words:       {parseWords, formatList},
	List:        {parseList, formatList},
	Addrs:       {parseAddrs, formatList},
	Lines:       {parseLines, formatLines},
	Percentiles: {parsePercentiles, formatPercentiles},
	Save:        {parseSave, formatSave},
	Renames:     {parseRenames, formatRenames},
	Members:     {parseMembers, formatMembers},
	Limits:      {parseLimits, formatLimits},
	Scores:      {parseScores, formatScores},
}

// Parse converts text to a value of the Go type that belongs to d.Type. The base argument is the
// directive's current value, or nil. Only client-output-buffer-limit uses it, to keep the limits that
// text does not mention.
func (d *Directive) Parse(text string, base any) (any, error) {
	value, err := codecs[d.Type].parse(d, text, base)
	if err == nil && d.Check != nil && d.Inert == "" {
		value, err = d.Check(value)
	}
	return value, err
}

// checkInert validates text with d.Check for a directive that Holdfast accepts but ignores. Parse does
// not call d.Check for these directives. The text must already have passed Parse.
func (d *Directive) checkInert(text string) error {
	if d.Check == nil {
		return nil
	}
	value, err := d.Parse(text, nil)
	if err == nil {
		_, err = d.Check(value)
	}
	return err
}

// anyValue is a value for Directive.Always. It means that the directive is ignored without a warning,
// whatever its value.
const anyValue = "*"

// holds reports whether an ignored directive d can be set to value without a warning. No warning is
// needed for the default value, which Redis's sample files contain, or for d.Always, the value that
// describes how Holdfast behaves regardless of the setting.
func (d *Directive) holds(value any) bool {
	standard, err := d.Parse(d.Default, nil)
	text := d.Format(value)
	return err == nil && text == d.Format(standard) || d.Always == anyValue || d.Always != "" && text == d.Always
}

// Format prints a value as CONFIG GET does. Parse reads it back to the same value.
func (d *Directive) Format(value any) string { return codecs[d.Type].format(value) }
