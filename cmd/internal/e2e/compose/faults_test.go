package compose

import (
	"strings"
	"testing"
	"time"
)

// Each container fails in each way, while clients write at the one name. A node fails as the master.
func (e *engine) testFaults(t *testing.T) {
	p := e.newClone(t)
	p.must("docker compose up --detach")
	p.awaitWhole()
	app := p.newApplication("holdfast")
	services := []string{"proxy1"}
	if *all {
		services = append(services, "proxy2", "node1", "node2", "node3", "sentinel1", "sentinel2", "sentinel3")
	}
	for _, service := range services {
		for _, fault := range []struct{ name, strike, heal string }{
			{"killed", "docker kill ID", "docker start ID"},
			{"paused", "docker pause ID", "docker unpause ID"},
			{"stopped", "docker stop ID", "docker start ID"},
			{"removed", "docker rm --force ID; docker volume rm --force VOLUME", "docker compose up --detach --no-deps SERVICE"},
		} {
			if strings.HasPrefix(service, "node") {
				p.tool("switchover --to " + service)
				p.awaitWhole()
			}
			limit := longestGap
			if app.rotates = strings.HasPrefix(service, "proxy") && fault.name == "paused"; app.rotates {
				limit = replyTimeout + time.Second
			}
			names := strings.NewReplacer("ID", p.container(service), "VOLUME", p.name+"_"+service, "SERVICE", service)
			c := app.connect()
			p.must(names.Replace(fault.strike))
			c.awaitWrites(400) // longer than any detection
			p.must(names.Replace(fault.heal))
			p.awaitWhole()
			c.finish(service+" "+fault.name, limit)
		}
	}
	p.tool("compare")
	p.wantNoNotice()
}
