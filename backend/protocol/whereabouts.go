package protocol

import (
	"fmt"
	"net/url"
	"strings"

	"holdfast/backend/resp"
)

// Whereabouts says where the sentinels of a group are. Nodes and proxies report it in INFO, so that a tool can find
// the whole group from the address of any component.
type Whereabouts struct {
	Group, GroupID string
	Sentinels      []string // empty if the component belongs to no group, or does not know it yet
	TLS            bool     // the component connects to the sentinels and nodes with TLS
}

const whereaboutsField = "holdfast_sentinels"

// InfoLine returns the line for INFO, or "" if no sentinel is known.
func (w Whereabouts) InfoLine() string {
	if len(w.Sentinels) == 0 {
		return ""
	}
	tls := 0
	if w.TLS {
		tls = 1
	}
	return fmt.Sprintf("%s:name=%s,id=%s,tls=%d,addrs=%s\r\n", whereaboutsField, url.QueryEscape(w.Group), w.GroupID, tls, strings.Join(w.Sentinels, " "))
}

// ParseWhereabouts reads the line of InfoLine.
func ParseWhereabouts(info resp.Info) Whereabouts {
	line := info.Sub(whereaboutsField)
	name, _ := url.QueryUnescape(line["name"]) // the sentinels refuse an empty name
	return Whereabouts{Group: name, GroupID: line["id"], Sentinels: strings.Fields(line["addrs"]), TLS: line["tls"] == "1"}
}
