package conf

import "cmp"

// redis-sentinel accepts every redis-server directive, in its file and as a flag, although most have no effect on it.

// takeOfNode handles a node-only directive found in a sentinel's configuration. For compatibility with
// redis-sentinel, a valid value is ignored, at most with a warning. An invalid value is an error.
func (s *allSources) takeOfNode(from *setting, d *Directive) {
	text, err := from.text(d)
	var value any
	if err == nil {
		value, err = d.Parse(text, nil)
	}
	switch {
	case err != nil:
		s.problems.add(from.at, from.name(d), withValue(d, err, text))
	case !d.holds(value):
		s.warn(from, cmp.Or(d.Inert, "a directive of the node, which redis-sentinel accepts too"))
	}
}
