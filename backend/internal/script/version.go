package script

import "holdfast/backend/internal/script/lua"

// SetVersion changes the Redis version that scripts and functions see.
func (e *Engine) SetVersion(version string) {
	if version == e.version {
		return
	}
	e.version = version
	var globals []*lua.Table
	if w := e.scripts; w != nil {
		globals = append(globals, w.Globals)
	}
	if w := e.library; w != nil {
		globals = append(globals, w.real, w.loading)
	}
	for _, g := range globals {
		setConstants(g.GetString("redis").AsTable(), version)
	}
}
