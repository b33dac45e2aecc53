package conf

import (
	"maps"
	"reflect"
)

// fieldPaths maps each directive's name to the reflect index path of its field in a configuration
// struct. A path may lead through embedded and nested structs.
type fieldPaths map[string][]int

var paths = map[reflect.Type]fieldPaths{
	reflect.TypeFor[NodeConfig]():     tagged(reflect.TypeFor[NodeConfig](), nil),
	reflect.TypeFor[SentinelConfig](): tagged(reflect.TypeFor[SentinelConfig](), nil),
	reflect.TypeFor[ProxyConfig]():    tagged(reflect.TypeFor[ProxyConfig](), nil),
	reflect.TypeFor[Monitor]():        tagged(reflect.TypeFor[Monitor](), nil),
}

func tagged(t reflect.Type, above []int) fieldPaths {
	found := fieldPaths{}
	for i := range t.NumField() {
		f, path := t.Field(i), append(above[:len(above):len(above)], i)
		if name, ok := f.Tag.Lookup("conf"); ok {
			found[name] = path
		} else if f.Type.Kind() == reflect.Struct {
			maps.Copy(found, tagged(f.Type, path))
		}
	}
	return found
}

// field returns the settable field of a directive in *cfg; the zero Value when the struct has none.
func field[C Config | Monitor](cfg *C, d *Directive) reflect.Value {
	v := reflect.ValueOf(cfg).Elem()
	path, ok := paths[v.Type()][d.Name]
	if !ok {
		return reflect.Value{}
	}
	return v.FieldByIndex(path)
}

// assign parses text and stores it in the directive's field of *cfg. A directive without a field is parsed
// anyway, so that a wrong value is an error although the directive has no effect.
func assign[C Config | Monitor](cfg *C, d *Directive, text string) error {
	f := field(cfg, d)
	var base any
	if f.IsValid() {
		base = f.Interface()
	}
	v, err := d.Parse(text, base)
	if err != nil || !f.IsValid() {
		return err
	}
	if v == nil || reflect.ValueOf(v).Kind() == reflect.Slice && reflect.ValueOf(v).Len() == 0 {
		f.SetZero()
		return nil
	}
	f.Set(reflect.ValueOf(v))
	return nil
}

// setDefaults sets the fields of *cfg to the defaults of the component's directives: a sentinel's
// per-group directives if monitor is true, and all others if it is false. It panics on an invalid
// default, which a test rules out.
func setDefaults[C Config | Monitor](cfg *C, part Part, monitor bool) {
	for _, d := range Directives(part) {
		if isMonitorKey(d) == monitor {
			if err := assign(cfg, d, d.Default); err != nil {
				panic("conf: default of " + d.Name + ": " + err.Error())
			}
		}
	}
}

// partOf returns the component (node, sentinel or proxy) that uses the configuration type C.
func partOf[C Config]() Part {
	var c C
	switch any(c).(type) {
	case NodeConfig:
		return Node
	case SentinelConfig:
		return Sentinel
	}
	return Proxy
}

// NewMonitor returns a monitored group with default settings, for groups created at run time (SENTINEL MONITOR).
func NewMonitor(name, master string) Monitor {
	m := Monitor{}
	setDefaults(&m, Sentinel, true)
	m.Name, m.Master = name, master
	return m
}
