package commands

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// subject is a kind of data. In its requests, K stands for the key, E for the name of an element, N for
// that name's number, and V for a value. Semicolons separate requests.
type subject struct {
	name      string
	prefix    string // of the names of elements, which end in a number
	create    string
	add       string
	remove    string
	replace   string   // gives an element another value; "" if it has none
	all       string   // lists the names
	scan      string   // "" if there is no such command
	draw      string   // returns a random name
	reads     []string // describe the content
	unordered bool     // their replies have no defined order
	probes    []string // what the benchmark times; they leave the content as it is
	copy      func(from, to *player)
	histories []history // besides commonHistories
}

type history struct {
	name  string
	scans bool // needs subject.scan
	play  func(p *player)
}

// player applies a history to a subject.
type player struct {
	*rig
	*rand.Rand
	*subject
	key        string
	value      string // replaces V; "v" if empty
	size, left int    // elements at the peak of the history, and at its end
	added      int
}

var long = strings.Repeat("x", 300)

var commonHistories = []history{
	{"drained from the start", false, func(p *player) { p.drain(p.fill(p.size)) }},
	{"drained from the end", false, func(p *player) { p.drain(reversed(p.fill(p.size))) }},
	{"drained at random", false, func(p *player) { p.drain(p.shuffled(p.fill(p.size))) }},
	{"drained in listed order", false, func(p *player) {
		p.fill(p.size)
		p.drain(p.names())
	}},
	{"thinned evenly", false, func(p *player) {
		for i, name := range p.fill(p.size) {
			if i%(p.size/p.left) != 0 {
				p.run(p.remove, name)
			}
		}
	}},
	{"churned", false, func(p *player) {
		names := p.fill(p.left)
		for range p.size {
			i := p.IntN(len(names))
			old := names[i]
			names[i] = p.fill(1)[0]
			p.run(p.remove, old)
		}
	}},
	{"a burst and then few", false, func(p *player) {
		p.fill(p.left / 2)
		for _, name := range p.fill(p.size) {
			p.run(p.remove, name)
		}
		p.fill(p.left / 2)
	}},
	{"large values replaced or removed", false, func(p *player) {
		for range p.left {
			p.fill(1)
			p.value = strings.Repeat(long, 1+p.IntN(30))
			name := p.fill(1)[0]
			p.value = ""
			p.run(cmp.Or(p.replace, p.remove), name)
		}
	}},
	{"drained in scan order", true, func(p *player) {
		p.fill(p.size)
		n := p.size
		p.eachPage(1+p.IntN(100), func(page []string) bool {
			for _, name := range page[:min(len(page), n-p.left)] {
				if string(p.run(p.remove, name)) == ":1\r\n" {
					n--
				}
			}
			return n > p.left
		})
	}},
	{"drained by several scans", true, func(p *player) {
		p.fill(p.size)
		parts := 2 + p.IntN(3)
		for i, name := range p.scanned() {
			if i%(p.size/parts) >= p.left/parts {
				p.run(p.remove, name)
			}
		}
	}},
	{"drained in scan order and refilled", true, func(p *player) {
		p.fill(p.size)
		p.drain(p.scanned())
		p.fill(p.left * (1 + p.IntN(3)))
	}},
	{"filled in scan order", true, func(p *player) {
		p.fill(p.size)
		names := p.scanned()
		p.do("FLUSHDB")
		for _, name := range names[:p.left] {
			p.run(p.add, name)
		}
	}},
}

// bulk is a history that ends in one request, in which N stands for the result of n.
func bulk(request string, n func(p *player) int) history {
	return history{name: words(request)[0], play: func(p *player) {
		p.fill(p.size)
		p.run(request, strconv.Itoa(n(p)))
	}}
}

// lifetimes is a history in which most elements expire. The request gives one of them V ms to live.
func lifetimes(request string) history {
	return history{name: "short and long lifetimes", play: func(p *player) {
		for _, name := range p.shuffled(p.fill(p.size))[p.left:] {
			p.value = strconv.Itoa(1 + p.IntN(900))
			p.run(request, name)
		}
		p.value = ""
		p.Now += 1000
		p.Store.SetNow(p.Now)
		for p.Store.ActiveExpire(100) {
		}
	}}
}

// grown is a history in which strings grow by a request, where N counts its repetitions.
func grown(request string) history {
	return history{name: "grown by " + words(request)[0], play: func(p *player) {
		p.value = long
		for key := range 20 {
			for i := range p.left / 5 {
				p.run(strings.Replace(request, " E ", " key:"+strconv.Itoa(key)+" ", 1), strconv.Itoa(i+1))
			}
		}
		p.value = ""
	}}
}

func surplus(p *player) int { return p.size - p.left }
func rest(p *player) int    { return p.left }

var subjects = []*subject{
	keySubject("keys", "SET E V", "GET E", grown("APPEND E V"), grown("SETRANGE E N0 V"), grown("PFADD E N"),
		history{name: "had expiries", play: func(p *player) {
			for _, name := range p.fill(p.left) {
				p.run("EXPIRE E 9N", name)
			}
			for _, name := range p.shuffled(p.names()) {
				p.run("PERSIST E", name)
			}
		}}),
	keySubject("keys with expiries", "SET E V EX 9N0", "GET E", lifetimes("PEXPIRE E V")),
	keySubject("keys of large hashes", "HSET E "+long[:100]+" V; HEXPIRE E 9N0 FIELDS 1 "+long[:100], "HGET E "+long[:100],
		lifetimes("HPEXPIRE E V FIELDS 1 "+long[:100])),
	setSubject("set", "member:"),
	setSubject("set of integers", "",
		history{name: "had a wide integer", play: func(p *player) { p.hadMember("1" + strings.Repeat("0", 15)) }},
		history{name: "had a string", play: func(p *player) { p.hadMember(long[:1+p.IntN(100)]) }}),
	hashSubject("hash", "HSET K E V", history{name: "had expiries", play: func(p *player) {
		for _, name := range p.fill(p.left) {
			p.run("HEXPIRE K 9N FIELDS 1 E", name)
		}
		for _, name := range p.shuffled(p.names()) {
			p.run("HPERSIST K FIELDS 1 E", name)
		}
	}}),
	hashSubject("hash with expiries", "HSET K E V; HEXPIRE K 9N FIELDS 1 E", lifetimes("HPEXPIRE K V FIELDS 1 E")),
	{
		name: "sorted set", prefix: "m", add: "ZADD K N E", remove: "ZREM K E", all: "ZRANGE K 0 -1", scan: "ZSCAN K", draw: "ZRANDMEMBER K",
		reads: []string{"ZRANGE K 0 -1 WITHSCORES"}, copy: copyBy(""),
		probes: []string{"ZSCORE K E", "ZRANK K E", "ZREM K E; ZADD K N E", "ZRANDMEMBER K -10", "ZSCAN K 0 COUNT 100", "ZRANGE K 0 -1"},
		histories: []history{bulk("ZPOPMIN K N", surplus), bulk("ZPOPMAX K N", surplus), bulk("ZREMRANGEBYRANK K N -2", rest),
			bulk("ZREMRANGEBYSCORE K 2 N", surplus),
			{name: "rescored", play: func(p *player) {
				names := p.fill(p.left)
				for range p.size {
					p.do("ZINCRBY", p.key, strconv.Itoa(p.IntN(p.size)), names[p.IntN(p.left)])
				}
				for _, name := range p.shuffled(names) {
					p.run(p.add, name)
				}
			}}},
	},
	{
		name: "list", prefix: long[:60], add: "RPUSH K E", remove: "LREM K 1 E", all: "LRANGE K 0 -1",
		reads: []string{"LRANGE K 0 -1"}, copy: copyBy(""),
		probes: []string{"LINDEX K 2", "LPOS K E", "LMOVE K K LEFT RIGHT", "LPUSH K x; LREM K 1 x", "LRANGE K 0 -1"},
		histories: []history{bulk("LTRIM K N -1", surplus), bulk("LPOP K N", surplus), bulk("RPOP K N", surplus),
			{name: "LINSERT", play: func(p *player) {
				names := p.fill(1)
				for i := range p.left {
					names = append(names, "i"+strconv.Itoa(i))
					p.do("LINSERT", p.key, "BEFORE", names[p.IntN(i+1)], names[i+1])
				}
			}},
			{name: "LREM of the filling", play: func(p *player) {
				for range p.size / 4 {
					p.fill(1)
					p.do("RPUSH", p.key, strings.Repeat(long, 20))
				}
				p.do("LREM", p.key, strconv.Itoa(-p.IntN(2)*p.size), strings.Repeat(long, 20))
			}},
			{name: "LSET of large elements", play: func(p *player) {
				for range p.size / 4 {
					p.do("RPUSH", p.key, strings.Repeat(long, 20))
				}
				for _, i := range p.Perm(p.size / 4) {
					p.do("LSET", p.key, strconv.Itoa(i), "done")
				}
			}}},
	},
	streamSubject("stream", "", "XADD K N-1 f V", "XDEL K N-1", bulk("XTRIM K MAXLEN N", rest), bulk("XTRIM K MINID ~ N", surplus),
		history{name: "had entries with their own nodes", play: func(p *player) {
			for range p.left {
				p.value = strings.Repeat(long, 20)
				large := p.fill(1)[0]
				p.value = ""
				p.fill(1)
				p.run(p.remove, large)
			}
		}},
		history{name: "capped", play: func(p *player) {
			for i := range p.size - 1 {
				p.do("XADD", p.key, "MAXLEN", strconv.Itoa(3+p.left%20), strconv.Itoa(i+1), "f", "v")
			}
		}}),
	streamSubject("stream with a group", newGroup, "XADD K N-1 f V; XREADGROUP GROUP g c STREAMS K >", "XACK K g N-1; XDEL K N-1",
		history{name: "consumers have left", play: func(p *player) {
			names := p.fill(p.size)
			for _, name := range names {
				p.run("XCLAIM K g cN 0 N-1 JUSTID", name)
			}
			for _, name := range p.shuffled(names)[p.left:] {
				p.run("XGROUP DELCONSUMER K g cN; XDEL K N-1", name)
			}
		}},
		history{name: "consumers had bursts", play: func(p *player) {
			for range p.size / 100 {
				names := p.fill(100)
				for _, name := range names {
					p.run("XCLAIM K g c"+names[0]+" 0 N-1 JUSTID", name)
				}
				for _, name := range names[1:] {
					p.run(p.remove, name)
				}
			}
		}}),
}

const newGroup = "XGROUP CREATE K g 0 MKSTREAM"

func keySubject(name, add, read string, more ...history) *subject {
	return &subject{
		name: name, prefix: "key:", add: add, remove: "DEL E", replace: add, all: "KEYS *", scan: "SCAN", draw: "RANDOMKEY",
		reads: []string{"KEYS *"}, unordered: true, copy: copyBy(read), histories: more,
		probes: []string{read, "DEL E; " + add, "RANDOMKEY", "SCAN 0 COUNT 100", "KEYS none"},
	}
}

func setSubject(name, prefix string, more ...history) *subject {
	return &subject{
		name: name, prefix: prefix, add: "SADD K E", remove: "SREM K E", all: "SMEMBERS K", scan: "SSCAN K", draw: "SRANDMEMBER K",
		reads: []string{"SMEMBERS K"}, unordered: true, copy: copyBy(""),
		probes: []string{"SISMEMBER K E", "SREM K E; SADD K E", "SRANDMEMBER K -10", "SSCAN K 0 COUNT 100", "SMEMBERS K"},
		histories: append(more, bulk("SPOP K N", surplus), history{name: "SADD of duplicates", play: func(p *player) {
			p.do(slices.Concat([]string{"SADD", p.key}, slices.Repeat(p.fill(p.left), p.size/p.left))...)
		}}, history{name: "SDIFFSTORE", play: func(p *player) {
			p.do(slices.Concat([]string{"SADD", "other"}, p.fill(p.size)[p.left:])...)
			p.run("SDIFFSTORE K K other; DEL other", "")
		}}),
	}
}

func hashSubject(name, add string, more ...history) *subject {
	return &subject{
		name: name, prefix: "f", add: add, remove: "HDEL K E", replace: add, all: "HKEYS K", scan: "HSCAN K", draw: "HRANDFIELD K",
		reads: []string{"HGETALL K"}, unordered: true, copy: copyBy("HGET K E"), histories: more,
		probes: []string{"HGET K E", "HDEL K E; " + add, "HRANDFIELD K -10", "HSCAN K 0 COUNT 100", "HGETALL K"},
	}
}

func streamSubject(name, create, add, remove string, more ...history) *subject {
	s := &subject{
		name: name, create: create, add: add, remove: remove, all: "XRANGE K - +", copy: copyStream, histories: more,
		reads: []string{"XRANGE K - +", "XREVRANGE K + -", "XLEN K"}, probes: []string{"XRANGE K N + COUNT 10", "XREVRANGE K + -"},
	}
	if create != "" {
		s.reads = append(s.reads, "XPENDING K g")
		s.probes = append(s.probes, "XPENDING K g N + 10")
	}
	return s
}

// copyBy returns a subject.copy that reads each element's value with the given request, if it has one.
func copyBy(read string) func(from, to *player) {
	return func(from, to *player) {
		names := from.names()
		if from.unordered {
			slices.Sort(names)
		}
		for _, name := range names {
			if read != "" {
				to.value = parse(from.t, from.run(read, name)).Text
			}
			to.run(from.add, name)
		}
		to.value = ""
	}
}

func copyStream(from, to *player) {
	to.run(from.create, "")
	for _, entry := range parse(from.t, from.run(from.all, "")).Elems {
		to.do("XADD", to.key, entry.Elems[0].Text, "f", entry.Elems[1].Elems[1].Text)
	}
	if from.create == "" {
		return
	}
	for _, consumer := range parse(from.t, from.run("XINFO CONSUMERS K g", "")).Elems {
		to.do("XGROUP", "CREATECONSUMER", to.key, "g", consumer.Elems[1].Text)
	}
	for _, pending := range parse(from.t, from.run("XPENDING K g - + 1000000", "")).Elems {
		to.do("XCLAIM", to.key, "g", pending.Elems[1].Text, "0", pending.Elems[0].Text, "FORCE", "JUSTID")
	}
}

// expand returns the requests that a template stands for.
func (p *player) expand(template, name string) (requests [][]string) {
	for line := range strings.SplitSeq(template, ";") {
		request := strings.Fields(line)
		for i := 1; i < len(request); i++ {
			switch word := request[i]; word {
			case "K":
				request[i] = p.key
			case "E":
				request[i] = name
			case "V":
				request[i] = cmp.Or(p.value, "v")
			case "N", "N0", "9N", "9N0", "cN", "N-1":
				request[i] = strings.Replace(word, "N", strings.TrimPrefix(name, p.prefix), 1)
			}
		}
		if len(request) > 0 {
			requests = append(requests, request)
		}
	}
	return requests
}

// run executes a template for one element, and returns the last reply.
func (p *player) run(template, name string) (reply []byte) {
	for _, request := range p.expand(template, name) {
		reply = p.do(request...)
		if reply[0] == '-' {
			p.t.Fatalf("%.100q: %s", request, reply)
		}
	}
	return reply
}

// list returns the elements of a reply, or the reply itself if it has none.
func (p *player) list(template string) (elements []string) {
	reply := parse(p.t, p.run(template, ""))
	if reply.Kind != '*' {
		return []string{show(reply)}
	}
	for _, e := range reply.Elems {
		elements = append(elements, show(e))
	}
	return elements
}

func (p *player) names() (names []string) {
	for _, e := range parse(p.t, p.run(p.all, "")).Elems {
		if len(e.Elems) > 0 { // an entry of a stream
			e.Text, _, _ = strings.Cut(e.Elems[0].Text, "-")
		}
		names = append(names, e.Text)
	}
	return names
}

// fill adds n new elements and returns their names.
func (p *player) fill(n int) (names []string) {
	for range n {
		p.added++
		name := p.prefix + strconv.Itoa(p.added)
		p.run(p.add, name)
		names = append(names, name)
	}
	return names
}

// drain removes all but the last p.left of names.
func (p *player) drain(names []string) {
	for _, name := range names[:len(names)-p.left] {
		p.run(p.remove, name)
	}
}

func (p *player) hadMember(member string) {
	p.fill(20 + p.left%100)
	p.run(p.add+";"+p.remove, member)
}

// eachPage scans the subject until visit returns false.
func (p *player) eachPage(count int, visit func(names []string) bool) {
	options := map[string]string{"HSCAN K": " NOVALUES", "ZSCAN K": " NOSCORES"}[p.scan]
	for cursor := "0"; ; {
		reply := parse(p.t, p.run(p.scan+" "+cursor+" COUNT "+strconv.Itoa(count)+options, ""))
		var page []string
		for _, e := range reply.Elems[1].Elems {
			page = append(page, e.Text)
		}
		cursor = reply.Elems[0].Text
		if !visit(page) || cursor == "0" {
			return
		}
	}
}

func (p *player) scanned() (names []string) {
	p.eachPage(100, func(page []string) bool {
		names = append(names, page...)
		return true
	})
	return names
}

func (p *player) shuffled(names []string) []string {
	p.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

// time returns how long the requests take.
func (p *player) time(requests [][]string) time.Duration {
	began := time.Now()
	for _, request := range requests {
		p.do(request...)
	}
	return time.Since(began)
}

func reversed(names []string) []string {
	slices.Reverse(names)
	return names
}
