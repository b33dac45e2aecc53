package engine

import (
	"time"

	"holdfast/backend/resp"
)

// takeMasterInfo handles the reply to INFO in the handshake with a master that Redis Sentinel manages.
// The reply reveals a restart or a demotion long before the sentinels report it.
func takeMasterInfo(uc *upstreamConn, v resp.Value) (trouble string) {
	if v.Err() != nil {
		return ""
	}
	if err := uc.shard.loop.engine.source.RedisSentinel().CheckMaster(uc.addr, uc.shard.topology.RedisTerm, v.Text, time.Now()); err != nil {
		return err.Error()
	}
	return takeScanOrder(uc, v)
}
