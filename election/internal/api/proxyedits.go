package api

import (
	"encoding/json"
	"sync"
	"time"

	"holdfast/conf"
	"holdfast/election/internal/history"
)

// maxOutlines limits the proxies whose settings a sentinel remembers.
const maxOutlines = 1024

// proxyEdits finds the changes of the proxies' settings. A proxy cannot report them as a node does, because its reload
// starts a new process.
type proxyEdits struct {
	mu   sync.Mutex
	last map[string]conf.Outline // by the proxy's ID
}

// compare records how the description of a watcher differs from its previous one. A token's proxy could write
// anything into the history, so it is left out.
func (p *proxyEdits) compare(h *history.Log, name string, w *watcher, description []string) {
	var told struct{ Settings conf.Outline }
	if len(description) < 3 || w.Token != "" || json.Unmarshal([]byte(description[2]), &told) != nil || told.Settings == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if was, known := p.last[w.ID]; known {
		for _, text := range told.Settings.EditsSince(was) {
			h.Add(name, history.Event{At: time.Now(), Kind: "setting", Subject: "proxy " + w.Addr, Text: text, Seen: true})
		}
	} else if p.last == nil || len(p.last) >= maxOutlines {
		p.last = map[string]conf.Outline{}
	}
	p.last[w.ID] = told.Settings
}
