package discovery

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

// memberOf describes this proxy to the sentinels. Its ID follows from the host and from where it listens, so it needs
// no file, and a copied directory does not duplicate it. The hardware address tells apart hosts of the same name.
func memberOf(cfg *conf.ProxyConfig) protocol.ProxyMember {
	host, _ := os.Hostname()
	links, _ := net.Interfaces() // a sandbox may hide them
	if i := slices.IndexFunc(links, func(l net.Interface) bool { return len(l.HardwareAddr) > 0 }); i >= 0 {
		host += " " + links[i].HardwareAddr.String()
	}
	id := sha256.Sum256(fmt.Append(nil, host, cfg.Bind, cmp.Or(cfg.Port, cfg.TLS.Port), cfg.UnixSocket))
	inContainer := os.Getpid() == 1 || os.Getenv("KUBERNETES_SERVICE_HOST") != ""
	return protocol.ProxyMember{ID: fmt.Sprintf("%.8x", id), Zone: cfg.Zone, Sidecar: inContainer && cfg.Container.Name == ""}
}

// MachineMember describes the proxy of `holdfast serve`. Its machine's raft ID is unique, and outlasts new ports.
func MachineMember(machine, zone string) protocol.ProxyMember {
	return protocol.ProxyMember{ID: fmt.Sprintf("%.8x", sha256.Sum256([]byte(machine))), Zone: zone, Machine: machine}
}

// watchArgs returns HOLDFAST WATCH with as much about this proxy as a sentinel with the given capabilities takes.
func (s *Source) watchArgs(capabilities []string, localHost string) []string {
	args := protocol.WatchGroupArgs(s.cfg.Group)
	if slices.Contains(capabilities, protocol.CapVersions) {
		args = append(args, conf.Version, ownAddr(s.cfg, localHost))
	}
	if slices.Contains(capabilities, protocol.CapRelease030) {
		member, _ := json.Marshal(struct { // no field can fail to marshal
			protocol.ProxyMember
			Settings conf.Outline `json:"settings"`
		}{s.Member, conf.OutlineOf(s.cfg)})
		args = append(args, string(member))
	}
	return args
}
