package script

import (
	"runtime/metrics"

	"holdfast/backend/internal/script/lua"
)

// collectGarbage implements Lua's collectgarbage. It returns plausible results but collects nothing,
// because a collection triggered by a script would stall every client.
func collectGarbage(l *lua.Thread) int {
	option := l.OptString(1, "collect")
	switch option {
	case "count":
		l.Push(heapKB())
	case "step":
		l.Push(lua.False) // false tells the script that the step did not finish a collection cycle
	case "setpause", "setstepmul":
		l.Push(lua.Int(200)) // report Lua's default as the previous value of the setting
	case "collect", "stop", "restart":
		l.Push(lua.Int(0))
	default:
		l.ArgError(1, "invalid option '"+option+"'")
	}
	return 1
}

func heapKB() lua.Value {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return lua.Num(float64(sample[0].Value.Uint64()) / 1024)
}
