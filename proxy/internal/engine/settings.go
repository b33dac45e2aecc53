package engine

import (
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/settings"
)

var (
	configSetCommand = command.Named("config|set")
	configGetCommand = command.Named("config|get")
	resetStatCommand = command.Named("config|resetstat")
)

// noticeSet returns the reply hook for a CONFIG SET request, with which the proxy applies the settings
// that concern its clients once the master has accepted them.
func (eng *Engine) noticeSet(request []byte) *extra {
	v, _ := resp.Parse(request)
	values := protocol.EndpointSettings{}
	for i := 2; i+1 < len(v.Elems); i += 2 {
		values.Set(v.Elems[i].Text, v.Elems[i+1].Text)
	}
	return eng.changesUsers(func(reply []byte) {
		if reply[0] == '+' {
			eng.settings.Add(values)
		}
	})
}

// correctGet rewrites the master's reply to CONFIG GET, so that the settings enforced by the proxy,
// such as maxclients, show the values that apply to this proxy's clients.
func (eng *Engine) correctGet(reply []byte) (corrected []byte, replace bool) {
	v, err := resp.Parse(reply)
	if err != nil || len(v.Elems) == 0 || len(v.Elems)%2 != 0 {
		return nil, false
	}
	_, body := cutLine(reply)
	corrected = slices.Clone(reply[:len(reply)-len(body)]) // the header of an array or a map
	for pair := range slices.Chunk(v.Elems, 2) {
		name, value := pair[0].Text, pair[1].Text
		if protocol.IsEndpointSetting(name) {
			value, replace = eng.settings.Current().Show(name, value), true
		}
		corrected = resp.AppendBulkString(resp.AppendBulkString(corrected, name), value)
	}
	return corrected, replace
}

// applySettings makes new CONFIG SET values take effect on the clients that are connected already.
func (eng *Engine) applySettings(cfg *settings.Config) {
	eng.server.SetKeepAlive(cfg.TCPKeepalive)
	eng.eachLoop(func(l *loop) {
		l.closeIdle()
		l.memory.run()
	})
}
