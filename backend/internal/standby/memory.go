package standby

import (
	"holdfast/backend/internal/engine"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// pollMemory lets a standby's governor know its source's limit. It does not lengthen the pause of a switch.
func (p *poller) pollMemory(own protocol.SiteReport) error {
	if !follows(own.Site) || own.Pending != 0 {
		return nil
	}
	reply, err := p.conn.Do(p.ctx, "INFO", "memory")
	if err != nil && reply.Err() == nil { // after a refusal, the governor assumes a source without a limit
		p.disconnect()
		return err
	}
	info := resp.ParseInfo(reply.Text)
	used := info.Int("used_memory") - info.Int("mem_not_counted_for_evict")
	p.locked(func() {
		p.SourceMemory = engine.MemoryLimit{Max: info.Int("maxmemory"), Used: used, Policy: info["maxmemory_policy"]}
	})
	return nil
}
