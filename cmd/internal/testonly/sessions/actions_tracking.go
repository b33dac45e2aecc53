package sessions

// cachedKey is a key that the session's main connection has read with CLIENT TRACKING on.
type cachedKey struct {
	name   string
	readAt int // index of the script step that received the key's value
}

func (g *generator) track() {
	g.tracking = pick(g, "default", "OPTIN", "OPTOUT", "BCAST")
	g.noLoop, g.redirected = g.chance(30), g.chance(20) || !g.resp3 && g.chance(70)
	if g.script.kind == Plain && !g.resp3 { // the proxy refuses REDIRECT then
		g.redirected = false
	}
	g.cached = nil
	if g.redirected {
		g.joinSubject(listener) // a client id is valid at one proxy
		g.connectListener()
	}
	switch g.tracking {
	case "default":
		g.sendTracking("")
	case "BCAST":
		g.addPrefix()
	default:
		g.sendTracking(g.tracking)
	}
}

func (g *generator) addPrefix() {
	prefix := g.unique("#prefix") + ":"
	g.prefixes = append(g.prefixes, prefix)
	g.sendTracking("BCAST PREFIX " + prefix)
}

func (g *generator) sendTracking(options string) {
	if g.noLoop {
		options += " NOLOOP"
	}
	if g.redirected {
		options += " REDIRECT " + listenerID
	}
	g.send(subject, "CLIENT TRACKING ON", options)
}

// stopTracking sends CLIENT TRACKING OFF. It keeps g.cached, so that later steps write those keys and
// check that no invalidations arrive.
func (g *generator) stopTracking() {
	g.send(subject, "CLIENT TRACKING OFF")
	g.tracking, g.noLoop, g.redirected, g.prefixes = "", false, false, nil
}

// cache reads a key with tracking on. If it sends CLIENT CACHING first, it may leave the read to the
// next action, so that a failover or reload can occur between the two commands.
func (g *generator) cache() {
	if answer := map[string]string{"OPTIN": "YES", "OPTOUT": "NO"}[g.tracking]; answer != "" && g.chance(60) {
		g.send(subject, "CLIENT CACHING", answer)
		g.caching = true
	}
	if !g.caching || g.chance(50) {
		g.readIntoCache()
	}
}

func (g *generator) readIntoCache() {
	key := g.unique("#cached:")
	g.call(subject, "GET", key)
	g.caching = false
	g.cached = append(g.cached, cachedKey{key, g.next() - 1})
}

func (g *generator) changeCached() {
	key := g.cached[0]
	g.cached = g.cached[1:]
	g.change(key.name, key.readAt)
}

func (g *generator) changeUnderPrefix() { g.changeUnder(pick(g, g.prefixes...)) }

// changeUnder changes a new key under a tracked prefix. An idle connection may reach a new master later than the writer,
// and then gets an invalidation of all keys. That is permitted only during the event, so after one a probe waits until
// tracking is restored. A cluster needs none, because it may always invalidate all keys.
func (g *generator) changeUnder(prefix string) {
	key := g.unique(prefix)
	if g.moved && !(eventList{g.event}).masterChanged() && g.script.kind != Cluster {
		g.moved = false
		g.settle()
		g.add(step{op: opProbe, role: g.receiver(), since: g.next(), key: g.split(key)[0]})
	}
	g.change(key, g.next())
}

// receiver returns the connection that gets the invalidations.
func (g *generator) receiver() role {
	if g.redirected {
		return listener
	}
	return subject
}

// change generates steps that write a key, wait for any invalidation, and read the key again. The
// second argument is the index of the step from which the main connection may have cached the key.
func (g *generator) change(key string, since int) {
	g.prepareCause()
	if g.free() && g.chance(25) {
		g.call(subject, "INCR", key) // NOLOOP suppresses this invalidation
	} else {
		g.send(writer, "INCR", key)
	}
	g.readEffect(g.receiver(), key, since)
	g.cover("read after an invalidation")
}
