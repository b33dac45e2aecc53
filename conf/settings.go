package conf

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Settings is the configuration of a running component. It provides the values as an immutable typed
// struct, and by directive name for CONFIG GET and CONFIG SET. It is safe for concurrent use.
type Settings[C Config] struct {
	part     Part
	workDir  string // working directory at startup, the base of relative file names
	file     string
	flags    []string
	warnings []Warning

	secretFiles []string // files that contain a password; see ExposedSecrets
	origins     origins

	inLines       bool     // a file is in redis.conf syntax; see InRedisSyntax
	leftToDefault []Change // unset directives whose default differs in Redis; see OtherDefaults
	byRedis       bool     // whether Redis has rewritten the file

	now     atomic.Pointer[snapshot[C]]
	outline atomic.Value // a string; see Outline

	asRead         *snapshot[C] // what the file and the flags said when they were last read; for unapplied, what they said before
	unapplied      []string
	rereadWarnings []Warning

	// rewriting serializes rewrites of the file, and is taken before mu. No rewrite holds mu while it waits for the
	// disk, because a node changes settings under its engine lock.
	rewriting sync.Mutex
	edits     editGuard

	mu    sync.Mutex // held by writers while they prepare and apply the next snapshot
	apply func(next *C, changed []string) error
}

// snapshot holds the values of all directives at one time. It is immutable once it is stored in
// Settings.
type snapshot[C Config] struct {
	cfg   *C
	inert map[string]string // values of the directives that have no effect and so no field in cfg, by name
}

// Pair is a directive and its value as text.
type Pair struct{ Name, Value string }

// Of wraps a configuration that was made by hand, as in tests. The struct is copied.
func Of[C Config](cfg C) *Settings[C] {
	s := &Settings[C]{part: partOf[C]()}
	s.origins = origins{lines: map[originKey]Origin{}, commanded: map[string]bool{}, unitless: map[string]string{}}
	s.asRead = &snapshot[C]{cfg: &cfg}
	s.now.Store(s.asRead)
	return s
}

// Default returns a component's configuration with every default.
func Default[C Config]() C {
	var cfg C
	setDefaults(&cfg, partOf[C](), false)
	return cfg
}

// Config returns the current configuration at the cost of one atomic load. The returned struct is
// never modified: a later change creates a new struct.
func (s *Settings[C]) Config() *C { return s.now.Load().cfg }

// File returns the full name of the file that was loaded; empty when there was none.
func (s *Settings[C]) File() string {
	if s.file == "" || s.file == Stdin {
		return s.file
	}
	return inDir(s.workDir, s.file)
}

// InRedisSyntax reports whether any loaded file, even one given only with --include, is in the syntax
// of redis.conf or sentinel.conf.
func (s *Settings[C]) InRedisSyntax() bool { return s.inLines }

// Warnings returns the settings that were accepted and do nothing.
func (s *Settings[C]) Warnings() []Warning { return s.warnings }

// OnChange registers the function apply, which Set and Put call with the new configuration and the
// names of the changed directives before the change becomes visible. It runs with s.mu held, so it
// must not call Set or Put. If it returns an error, the change is canceled; it can return a SetError
// to name the directive at fault.
func (s *Settings[C]) OnChange(apply func(next *C, changed []string) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.apply = apply
}

// Get implements CONFIG GET: it lists, in table order, the directives that match any of the glob patterns,
// ignoring case. A name given without wildcards is returned in the caller's spelling. An alias is listed only
// if a pattern matches it.
func (s *Settings[C]) Get(patterns ...string) []Pair {
	return s.GetBy(func(pattern, name []byte, _ bool) bool {
		ok, _ := path.Match(strings.ToLower(string(pattern)), string(name))
		return ok
	}, patterns...)
}

// GetBy is like Get with the caller's glob matcher, so that CONFIG GET matches patterns as the component's
// other commands do. match ignores case if fold is set.
func (s *Settings[C]) GetBy(match func(pattern, name []byte, fold bool) bool, patterns ...string) []Pair {
	now := s.now.Load()
	var out []Pair
	for _, d := range Directives(s.part) {
		if !isParameter(d) {
			continue
		}
		for _, name := range []string{d.Name, d.Alias} {
			if spelling := asked(match, patterns, name, d.Has(Hidden)); name != "" && spelling != "" {
				out = append(out, Pair{spelling, now.text(d)})
			}
		}
	}
	return out
}

// isParameter reports whether CONFIG GET and CONFIG SET support the directive. As in Redis, they do
// not support "user", "rename-command", "loadmodule" or a sentinel's per-group directives.
func isParameter(d *Directive) bool {
	return !isMonitorKey(d) && d.Type != Lines && d.Type != Renames
}

// Value returns one directive's text, by its name or older name.
func (s *Settings[C]) Value(name string) (text string, ok bool) {
	d := Lookup(s.part, name)
	if d == nil || isMonitorKey(d) {
		return "", false
	}
	return s.now.Load().text(d), true
}

// asked matches a directive's name against the patterns of CONFIG GET, and returns the name to show in
// the reply, or "" if no pattern matches. A pattern without wildcards is returned as the client
// spelled it. If exactOnly is set, patterns with wildcards never match.
func asked(match func(pattern, name []byte, fold bool) bool, patterns []string, name string, exactOnly bool) string {
	for _, pattern := range patterns {
		if !strings.ContainsAny(pattern, "[*?") {
			if strings.EqualFold(pattern, name) {
				return pattern
			}
			continue
		}
		if !exactOnly && match([]byte(pattern), []byte(name), true) {
			return name
		}
	}
	return ""
}

func (s *snapshot[C]) text(d *Directive) string {
	if f := field(s.cfg, d); f.IsValid() {
		return d.Format(f.Interface())
	}
	if text, ok := s.inert[d.Name]; ok {
		return text
	}
	if v, err := d.Parse(d.Default, nil); err == nil {
		return d.Format(v)
	}
	return d.Default
}

// SetError is why CONFIG SET failed. Its text is Redis's reply without the leading -ERR.
type SetError struct {
	Name    string
	Unknown bool
	Err     error
}

func (e *SetError) Error() string {
	if e.Unknown {
		return fmt.Sprintf("Unknown option or number of arguments for CONFIG SET - '%s'", e.Name)
	}
	return fmt.Sprintf("CONFIG SET failed (possibly related to argument '%s') - %v", e.Name, e.Err)
}

// Unwrap returns the cause; nil for an unknown name.
func (e *SetError) Unwrap() error { return e.Err }

// Errors of Set that do not concern the value. The texts match Redis.
var (
	ErrImmutable = errors.New("can't set immutable config")
	ErrProtected = errors.New("can't set protected config")
	ErrDuplicate = errors.New("duplicate parameter")
)

// Set changes directives atomically, as CONFIG SET does. mayProtected allows changes to Protected directives.
func (s *Settings[C]) Set(mayProtected bool, pairs ...Pair) error {
	now := s.now.Load()
	for i, pair := range pairs {
		d := Lookup(s.part, pair.Name)
		if d == nil || !isParameter(d) {
			return &SetError{Name: pair.Name, Unknown: true}
		}
		var err error
		switch {
		case !d.Settable() && !(d.Has(Steady) && now.text(d) == pair.Value):
			err = ErrImmutable
		case d.Has(Protected) && !mayProtected:
			err = ErrProtected
		case slices.ContainsFunc(pairs[:i], func(p Pair) bool { return strings.EqualFold(p.Name, pair.Name) }):
			err = ErrDuplicate
		case isBadHost(d, pair.Value) && pair.Value != now.text(d):
			err = errHost
		}
		if err != nil {
			return &SetError{Name: pair.Name, Err: err}
		}
	}
	return s.change(pairs, true)
}

// Put changes directives, including immutable ones, on behalf of the component itself. For example, REPLICAOF
// sets replicaof, and a listener on port 0 records its actual port.
func (s *Settings[C]) Put(pairs ...Pair) error {
	return s.change(pairs, false)
}

// change sets the given directives atomically. The parameter "asked" is true if a client sent CONFIG
// SET. In that case, even the directives that Holdfast accepts but ignores are validated with
// Directive.Check.
func (s *Settings[C]) change(pairs []Pair, asked bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.now.Load()
	next, names, err := old.with(s.part, pairs, asked)
	if err != nil {
		return err
	}
	changed := slices.DeleteFunc(names, func(name string) bool {
		d := Lookup(s.part, name)
		return old.text(d) == next.text(d) && !d.Has(Volatile)
	})
	if len(changed) == 0 {
		return nil
	}
	if s.apply != nil {
		if err := s.apply(next.cfg, changed); err != nil {
			if named := new(SetError); errors.As(err, &named) {
				return named
			}
			return &SetError{Name: changed[0], Err: err}
		}
	}
	s.now.Store(next)
	for _, name := range changed {
		if d := Lookup(s.part, name); old.text(d) != next.text(d) {
			s.noteEdit(d, next.text(d))
		}
	}
	return nil
}

// with returns a copy of the snapshot with the pairs applied, and the changed names. The copy shares slices
// with the original; they are never modified in place.
func (s *snapshot[C]) with(part Part, pairs []Pair, asked bool) (*snapshot[C], []string, error) {
	cfg := *s.cfg
	next := &snapshot[C]{cfg: &cfg, inert: maps.Clone(s.inert)}
	var names []string
	for _, pair := range pairs {
		d := Lookup(part, pair.Name)
		if d == nil || isMonitorKey(d) {
			return nil, nil, &SetError{Name: pair.Name, Unknown: true}
		}
		err := assign(next.cfg, d, pair.Value)
		if err == nil && asked && d.Inert != "" {
			err = d.checkInert(pair.Value)
		}
		if err != nil {
			return nil, nil, &SetError{Name: strings.ToLower(pair.Name), Err: err}
		}
		if !slices.Contains(names, d.Name) {
			names = append(names, d.Name)
		}
		next.keepInert(d, pair.Value)
	}
	return next, names, nil
}

// keepInert stores the value of a directive that has no effect, and so no struct field, for CONFIG GET
// to return.
func (s *snapshot[C]) keepInert(d *Directive, text string) {
	if field(s.cfg, d).IsValid() {
		return
	}
	if s.inert == nil {
		s.inert = map[string]string{}
	}
	if v, err := d.Parse(text, nil); err == nil {
		text = d.Format(v)
	}
	s.inert[d.Name] = text
}
