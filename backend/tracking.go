package backend

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/clients/tracking"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

// tracker sends the invalidation messages of CLIENT TRACKING. The engine lock guards it.
type tracker struct {
	table *tracking.Table // which client has read which key; nil while no client uses tracking

	*engine.State
	clients *clientTable
	current *current
}

var trackingRows = []row{
	{"client|tracking", clientTracking},
	{"client|caching", clientCaching},
	{"client|trackinginfo", clientTrackingInfo},
	{"client|getredir", func(s *session, x *commands.Ctx) { x.Int(s.tracking.RedirectID()) }},
}

func clientTracking(s *session, x *commands.Ctx) {
	mode, prefixes, problem := s.parseTracking(x.Args[3:])
	on := equalFold(string(x.Args[2]), "on")
	switch {
	case problem != "":
	case !on && !equalFold(string(x.Args[2]), "off"):
		problem = errSyntax
	case on:
		problem = s.tracking.Conflict(mode, prefixes)
	}
	if problem != "" {
		x.Err(problem)
		return
	}
	if on {
		s.track(mode, prefixes)
	} else {
		s.untrack()
	}
	x.OK()
}

// parseTracking reads the options of CLIENT TRACKING.
func (s *session) parseTracking(words [][]byte) (mode tracking.Mode, prefixes []string, problem string) {
	for ; len(words) > 0; words = words[1:] {
		switch option := strings.ToLower(string(words[0])); {
		case option == "redirect" && len(words) > 1:
			words = words[1:]
			if problem = s.parseRedirect(&mode, words[0]); problem != "" {
				return mode, nil, problem
			}
		case option == "prefix" && len(words) > 1:
			words = words[1:]
			prefixes = append(prefixes, string(words[0]))
		case option == "bcast":
			mode.BCast = true
		case option == "optin":
			mode.OptIn = true
		case option == "optout":
			mode.OptOut = true
		case option == "noloop":
			mode.NoLoop = true
		default:
			return mode, nil, errSyntax
		}
	}
	return mode, prefixes, ""
}

// parseRedirect parses the client ID after REDIRECT; that client must be connected. A proxy may give
// ID 0 to receive the invalidations as push messages on its own connection, and forwards them itself.
func (s *session) parseRedirect(mode *tracking.Mode, word []byte) (problem string) {
	if mode.Redirect != 0 || mode.Pushes {
		return "ERR A client can only redirect to a single other client"
	}
	id, ok := types.ParseInt(word)
	switch {
	case !ok:
		return errNotInt
	case id == 0 && s.native:
		mode.Pushes = true
		return ""
	case s.node.clients.all.Get(id) == nil, s.node.clients.all.Get(id).isBundle:
		return "ERR The client ID you want redirect to does not exist"
	}
	mode.Redirect = id
	return ""
}

// track turns CLIENT TRACKING on for the session, or changes its options.
func (s *session) track(mode tracking.Mode, prefixes []string) {
	n := s.node
	if n.tracker.table == nil {
		n.tracker.table = tracking.NewTable()
	}
	if s.tracking == nil {
		s.tracking = n.tracker.table.Join(s.id)
	}
	s.tracking.Mode, s.tracking.Broken = mode, false
	if mode.BCast && len(prefixes) == 0 {
		prefixes = []string{""}
	}
	for _, p := range prefixes {
		if n.tracker.table.AddPrefix(s.tracking, p) {
			s.countName(len(p), 1)
		}
	}
}

func (s *session) untrack() {
	if s.tracking == nil {
		return
	}
	for _, p := range s.tracking.Prefixes() {
		s.countName(len(p), -1)
	}
	n := s.node
	if n.tracker.table.Leave(s.tracking); n.tracker.table.Empty() {
		n.tracker.table = nil
	}
	s.tracking = nil
}

func clientCaching(s *session, x *commands.Ctx) {
	c := s.tracking
	switch option := strings.ToLower(string(x.Args[2])); {
	case c == nil:
		x.Err("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case option != "yes" && option != "no":
		x.Err(errSyntax)
	case option == "yes" && !c.OptIn:
		x.Err("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case option == "no" && !c.OptOut:
		x.Err("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	default:
		c.Caching = true
		x.OK()
	}
}

// endCaching clears the effect of CLIENT CACHING, which applies only to the next command or
// transaction. It is called after each command of a client that has tracking on.
func (s *session) endCaching() {
	aboutClients := s.last != nil && s.last.cmd.Parent != nil && s.last.cmd.Parent.Name == "client"
	if s.tracking.Caching && s.multi == nil && !aboutClients {
		s.tracking.Caching = false
	}
}

func clientTrackingInfo(s *session, x *commands.Ctx) {
	flags, prefixes := s.tracking.Flags(), s.tracking.Prefixes()
	x.Map(3)
	x.BulkString("flags")
	x.Set(len(flags))
	for _, f := range flags {
		x.BulkString(f)
	}
	x.BulkString("redirect")
	x.Int(s.tracking.RedirectID())
	x.BulkString("prefixes")
	x.Strings(prefixes)
}

// remember records the keys that a tracking client has read.
func (t *tracker) remember(s *session, c *command.Command, args [][]byte) {
	if !s.tracking.Remembers() || !c.Has(command.ReadOnly) || c.Cats&command.CatScripting != 0 {
		return
	}
	c.Keys(args, func(i int, _ command.KeyFlags) { t.table.Remember(args[i], s.tracking) })
	t.limit(t.Config().TrackingTableMaxKeys)
}

// limit enforces tracking-table-max-keys and sends invalidations for the keys that it drops.
func (t *tracker) limit(limit int) {
	if t.table != nil {
		t.table.Limit(limit, func(key []byte, readers []*tracking.Client) { t.invalidateAt(readers, key, nil) })
	}
}

// invalidate is called when a key has changed. It tells the clients that may have the key in their cache;
// those in BCAST mode learn of it at the end of the batch.
func (t *tracker) invalidate(key []byte, expired bool) {
	author, id := t.current.author(), int64(0)
	if author != nil {
		id = author.id
	}
	t.invalidateAt(t.table.Changed(key, id, expired), key, author)
}

// author returns the client whose command is running, or nil during background work such as active
// expiry.
func (c *current) author() *session {
	if c.woken != nil {
		return c.woken
	}
	return c.client
}

func (t *tracker) invalidateAt(readers []*tracking.Client, key []byte, author *session) {
	for _, c := range readers {
		if s := t.clients.all.Get(c.ID); s != nil && s.tracking != nil && !s.tracking.BCast && !(s == author && s.tracking.NoLoop) {
			s.sendInvalidation(key)
		}
	}
}

// invalidateAll tells all tracking clients to forget all keys.
func (t *tracker) invalidateAll() {
	if t.table == nil {
		return
	}
	for _, s := range t.clients.byID() {
		if s.tracking != nil {
			s.sendInvalidation()
		}
	}
	t.table.Clear()
}

// broadcast sends the names of the changed keys to the clients that use CLIENT TRACKING BCAST. It runs
// after each batch of requests.
func (t *tracker) broadcast() {
	if t.table == nil {
		return
	}
	t.table.Broadcast(func(c *tracking.Client, keys [][]byte) {
		if s := t.clients.all.Get(c.ID); s != nil {
			s.sendInvalidation(keys...)
		}
	})
}

// sendInvalidation sends an invalidation message to the client or its redirect target. No keys means all
// keys. RESP2 has no push messages, so there the target must be a subscriber.
func (s *session) sendInvalidation(keys ...[]byte) {
	to := s
	if id := s.tracking.Redirect; id != 0 {
		if to = s.node.clients.all.Get(id); to == nil || to.closing {
			s.redirectBroken()
			return
		}
	}
	var b []byte
	switch {
	case to.proto >= 3 || to == s && s.tracking.Pushes:
		b = resp.AppendBulkString(resp.AppendPush(b, 3, 2), "invalidate")
	case to != s && to.subs != nil:
		b = resp.AppendBulkString(resp.AppendArray(b, 3), pubsub.Channels.Message())
		b = resp.AppendBulkString(b, "__redis__:invalidate")
	default:
		return
	}
	if keys == nil {
		b = resp.AppendNull(b, to.proto)
	} else {
		b = resp.AppendArray(b, len(keys))
	}
	for _, key := range keys {
		b = resp.AppendBulk(b, key)
	}
	to.push(b)
}

// redirectBroken tells a tracking client that its REDIRECT target has disconnected.
func (s *session) redirectBroken() {
	s.tracking.Broken = true
	if s.proto >= 3 {
		b := resp.AppendBulkString(resp.AppendPush(nil, 3, 2), "tracking-redir-broken")
		s.push(resp.AppendInt(b, s.tracking.Redirect))
	}
}
