package tracking

import (
	"slices"
	"strings"
)

// Mode holds the options of CLIENT TRACKING ON.
type Mode struct {
	Redirect int64 // ID of the client that receives the invalidations instead; 0: none
	BCast    bool
	OptIn    bool
	OptOut   bool
	NoLoop   bool
	Pushes   bool // the client is a proxy, which receives invalidation messages even in RESP2
}

// Remembers reports whether the node must record the keys that the client's current command reads, in
// order to send invalidations for them later.
func (c *Client) Remembers() bool {
	return !c.BCast && (!c.OptIn || c.Caching) && (!c.OptOut || !c.Caching)
}

// Prefixes returns the client's prefixes in order. A nil (non-tracking) client has none.
func (c *Client) Prefixes() []string {
	if c == nil {
		return nil
	}
	return slices.Sorted(c.prefixes.All)
}

// Flags returns the client's flags as CLIENT TRACKINGINFO prints them.
func (c *Client) Flags() []string {
	if c == nil {
		return []string{"off"}
	}
	out := []string{"on"}
	for _, f := range []struct {
		name string
		on   bool
	}{{"bcast", c.BCast}, {"optin", c.OptIn}, {"caching-yes", c.OptIn && c.Caching}, {"optout", c.OptOut},
		{"caching-no", c.OptOut && c.Caching}, {"noloop", c.NoLoop}, {"broken_redirect", c.Broken}} {
		if f.on {
			out = append(out, f.name)
		}
	}
	return out
}

// Letters returns the client's flags as CLIENT LIST prints them.
func (c *Client) Letters() string {
	if c == nil {
		return ""
	}
	out := "t"
	if c.Broken {
		out += "R"
	}
	if c.BCast {
		out += "B"
	}
	return out
}

// RedirectID returns the reply to CLIENT GETREDIR.
func (c *Client) RedirectID() int64 {
	if c == nil {
		return -1
	}
	return c.Redirect
}

// Conflict returns an error text if a client cannot switch to mode next with these new
// prefixes, else "". c is nil if the client does not track yet. The texts and their order are
// Redis's (networking.c, clientCommand).
func (c *Client) Conflict(next Mode, prefixes []string) string {
	var now Mode
	if c != nil {
		now = c.Mode
	}
	const again = " before disabling tracking for this client, and then re-enabling it with a different mode."
	switch {
	case !next.BCast && len(prefixes) > 0:
		return "ERR PREFIX option requires BCAST mode to be enabled"
	case c != nil && now.BCast != next.BCast:
		return "ERR You can't switch BCAST mode on/off" + again
	case next.BCast && (next.OptIn || next.OptOut):
		return "ERR OPTIN and OPTOUT are not compatible with BCAST"
	case next.OptIn && next.OptOut:
		return "ERR You can't specify both OPTIN mode and OPTOUT mode"
	case next.OptIn && now.OptOut || next.OptOut && now.OptIn:
		return "ERR You can't switch OPTIN/OPTOUT mode" + again
	}
	return overlap(prefixes, c.Prefixes())
}

// overlap returns an error text if a new prefix overlaps another one, which would notify the client
// twice.
func overlap(prefixes, present []string) string {
	const only = "'. Prefixes for a single client must not overlap."
	for i, p := range prefixes {
		for _, other := range present {
			if overlapping(p, other) {
				return "ERR Prefix '" + p + "' overlaps with an existing prefix '" + other + only
			}
		}
		for _, other := range prefixes[i+1:] {
			if overlapping(p, other) {
				return "ERR Prefix '" + p + "' overlaps with another provided prefix '" + other + only
			}
		}
	}
	return ""
}

func overlapping(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }
