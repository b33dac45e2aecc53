package standby

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
)

// Limits of a request, parts of which the group stores and dials.
const (
	maxRequest = 64 << 10
	maxAddrs   = 128
)

// settleLimit is how long a request waits for the sentinels and the holders. Its callers wait longer.
const settleLimit = 4 * time.Second

var (
	errUnwatched = errors.New("TRYAGAIN a group changes its role only while a majority of its sentinels runs: see holdfast status there")
	errUnsettled = errors.New("TRYAGAIN the group's replicas and a majority of its sentinels have not confirmed its role: see holdfast status there")
)

// Answer executes HOLDFAST SITE, and takes the engine lock itself. An error begins with its code, which is ERR unless
// the request may succeed later or at another node.
func (c *Coordinator) Answer(request []byte) (report []byte, err error) {
	ctx, began := c.Tasks.Context(), time.Now()
	var settled func() bool
	awaitTrue(ctx, settleLimit, func() bool {
		c.Mu.Lock()
		defer c.PublishAndUnlock()
		if report, err = c.execute(request); c.leads() && err != errUnwatched { // a refusal reveals the state too
			settled = c.settled()
		}
		return err != errUnwatched
	})
	if settled != nil && !awaitTrue(ctx, settleLimit-time.Since(began), settled) {
		return nil, errUnsettled
	}
	return report, err
}

// awaitTrue reports whether a condition comes true within limit.
func awaitTrue(ctx context.Context, limit time.Duration, holds func() bool) bool {
	for began := time.Now(); !holds(); {
		if waited := time.Since(began); waited > limit || engine.Sleep(ctx, max(waited/8, time.Millisecond)) != nil {
			return false
		}
	}
	return true
}

func (c *Coordinator) execute(request []byte) ([]byte, error) {
	r, err := parseRequest(request)
	_, nodes := c.Addrs()
	switch {
	case err != nil:
		return nil, fmt.Errorf("ERR invalid request: %w", err)
	case !c.Role.Managed:
		return nil, errors.New("ERR this node belongs to no group, so it can neither have nor be a standby")
	case !c.leads() && c.Role.Master != "":
		return nil, errors.New(peer.Referral + c.Role.Master)
	case !c.leads() || c.Loading.Load():
		return nil, errors.New("NOTMASTER this node is not its group's serving master")
	case len(nodes) == 0:
		return nil, errors.New("TRYAGAIN the sentinels have not named the group's nodes yet")
	}
	if r.Action == protocol.SiteMeet && !r.DryRun && c.term != nil {
		c.term.meetCaller(r.From)
	}
	next, err := c.decide(r)
	if err != nil {
		return nil, fmt.Errorf("ERR %w", err)
	}
	ready := site.SameRole(c.Site, next) || c.Recorder.ready() // a dry run announces the change
	if r.DryRun {
		report := c.report()
		report.Site = next
		return json.Marshal(report)
	}
	if next.Peer.Exists() && !c.Site.Peer.Exists() {
		if err := c.Allow(); err != nil {
			return nil, err
		}
	}
	if !ready {
		return nil, errUnwatched
	}
	if r.Action == protocol.SiteFollow && c.term != nil && c.term.link != nil {
		c.term.link.RetryNow()
	}
	c.change(next)
	return json.Marshal(c.report())
}

// decide returns the group's state after a request.
func (c *Coordinator) decide(r protocol.SiteRequest) (protocol.Site, error) {
	own := c.report()
	promotion := protocol.SitePromotion{Old: own.Followed, New: own.End, Time: time.Now(), LastContact: own.Contact.Last}
	switch r.Action {
	case protocol.SiteGet, protocol.SiteMeet:
		return own.Site, nil
	case protocol.SiteAdmit:
		return site.Admit(own, r.From, rand.Text())
	case protocol.SiteFollow:
		return site.Follow(own, r, c.HasData())
	case protocol.SiteLeave:
		if own.Contact.Conflict && r.Turn == 0 { // the peer may have the writes; holdfast promote names the turn if not
			own.Promotion = protocol.SitePromotion{}
		}
		return site.Leave(own.Site)
	case protocol.SiteAsk:
		return site.Ask(own)
	case protocol.SiteCancel:
		return site.Cancel(own.Site, r.Turn), nil
	case protocol.SiteForce:
		return site.Force(own.Site, promotion)
	case protocol.SiteTake:
		return site.Take(own.Site, r.Turn, r.Point, promotion)
	case protocol.SiteYield:
		return site.Yield(own.Site)
	case protocol.SiteResume:
		return site.Resume(own.Site, r.Turn, r.Point)
	}
	return own.Site, fmt.Errorf("invalid request: there is no action %.40q", r.Action)
}

func parseRequest(text []byte) (r protocol.SiteRequest, _ error) {
	if len(text) > maxRequest {
		return r, fmt.Errorf("it is longer than %d bytes", maxRequest)
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, err
	}
	switch {
	case r.Action == protocol.SiteAdmit && (r.From.Group == "" || len(r.From.Nodes) == 0):
		return r, errors.New("it lacks the standby's report")
	case r.Action == protocol.SiteFollow && !r.Peer.Exists():
		return r, errors.New("it lacks the source's address")
	case r.Action == protocol.SiteFollow && r.Peer.Group != "" && (r.From.Group != r.Peer.Group || r.From.Pair == ""):
		return r, errors.New("it lacks the source's reply to admit")
	case (r.Action == protocol.SiteTake || r.Action == protocol.SiteResume) && r.Point.ID == "":
		return r, errors.New("it lacks the server's position")
	case strings.ContainsFunc(r.From.Group+r.From.Pair+r.Peer.MasterName+r.Point.ID, unicode.IsControl):
		return r, errors.New("a name has a control character")
	}
	return r, checkAddrs(slices.Concat(r.Peer.Addrs, r.Peer.Nodes, r.From.Nodes))
}

func checkAddrs(addrs []string) error {
	if len(addrs) > maxAddrs {
		return fmt.Errorf("it has more than %d addresses", maxAddrs)
	}
	for _, addr := range addrs {
		if err := peer.CheckAddr(addr); err != nil {
			return err
		}
	}
	return nil
}
