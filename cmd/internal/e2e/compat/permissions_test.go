package compat

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/command"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// peopleWithRules lists the names and ACL rules of the test users.
var peopleWithRules = map[string]string{
	"nothing":     ">p",
	"reader":      ">p +@read ~*",
	"keys":        ">p +@all ~a* %R~r* %W~w*",
	"channels":    ">p +@all ~* &news*",
	"app":         ">p +@all -@dangerous ~* &*",
	"subcommands": ">p +@all -client|list -client|kill -config|set -acl -multi +acl|whoami ~* &*",
	"connection":  ">p -@all +@connection +@transaction -discard",
	"selectors":   ">p +ping +multi +exec +discard (+get ~a*) (+set ~w*) (+publish &news*)",
	"nopassword":  "nopass +@all -flushall ~* &*",
	"everything":  ">p +@all ~* &*",
}

// Each user tries every command. A proxy rejects exactly the commands that the node rejects, with
// the same error and the same ACL LOG entry.
func TestRefusalsThroughAProxy(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for name, start := range map[string]func(t *testing.T) (addr string){
		"node": func(t *testing.T) string {
			return harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--managed", "no", "--acllog-max-len", "100000"))
		},
		"redis-server": func(t *testing.T) string { return redistest.Start(t, "--acllog-max-len", "100000").Addr },
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server := start(t)
			proxy := harness.StartServer(t, exec.Command(harness.Program(), "proxy", "--master", server, "--admin", ""))
			for user, rules := range peopleWithRules {
				harness.MustDo(t, server, append([]string{"ACL", "SETUSER", user, "on"}, strings.Fields(rules)...)...)
			}
			there, here := refusalsOf(t, server, server), refusalsOf(t, server, proxy)
			if len(there.replies) < 1000 {
				t.Errorf("only %d requests were compared", len(there.replies))
			}
			for request, want := range there.replies {
				if got := here.replies[request]; got != want {
					t.Errorf("%s: %q, at the node %q", request, got, want)
				}
			}
			for entry := range there.log {
				if !here.log[entry] {
					t.Errorf("ACL LOG lacks %s", entry)
				}
			}
			for entry := range here.log {
				if !there.log[entry] {
					t.Errorf("ACL LOG has %s besides", entry)
				}
			}
		})
	}
}

// refusals holds the error for each user and request ("" if it was allowed), and the ACL LOG
// entries.
type refusals struct {
	replies map[string]string
	log     map[string]bool
}

func refusalsOf(t *testing.T, server, addr string) refusals {
	t.Helper()
	harness.MustDo(t, server, "ACL", "LOG", "RESET")
	all := refusals{map[string]string{}, map[string]bool{}}
	var people sync.WaitGroup
	said := make(chan map[string]string, len(peopleWithRules))
	for user := range peopleWithRules {
		u := &person{t: t, name: user, conn: connectTo(t, addr), admin: connectTo(t, server), said: map[string]string{}}
		people.Go(func() {
			u.triesAll()
			said <- u.said
		})
	}
	people.Wait()
	for range peopleWithRules {
		maps.Copy(all.replies, <-said)
	}
	v, err := harness.Do(t, time.Minute, server, "ACL", "LOG", "100000")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range v.Elems {
		facts := e.Pairs()
		object, where := facts["object"].Text, facts["context"].Text
		if object == "exec" || object == "discard" { // is asked about by itself
			where = ""
		}
		all.log[fmt.Sprint(facts["username"].Text, " ", facts["reason"].Text, " ", object, " ", where)] = true
	}
	return all
}

// person is a user who tries everything.
type person struct {
	t     *testing.T
	name  string
	conn  *client.Conn
	admin *client.Conn // an administrator's connection, to query the user's permissions
	said  map[string]string
}

func connectTo(t *testing.T, addr string) *client.Conn {
	t.Helper()
	return harness.Dial(t, addr, client.Options{Timeout: time.Minute})
}

func (u *person) triesAll() {
	if u.asks("", []string{"AUTH", u.name, "p"}) != "" {
		return
	}
	for _, c := range command.All {
		for _, c := range append([]*command.Command{c}, c.Subs...) {
			if c.Subs == nil && !passedByNoProxy(c) {
				u.tries(c)
			}
		}
	}
}

// passedByNoProxy reports whether a proxy rejects the command for every user.
func passedByNoProxy(c *command.Command) bool {
	return slices.Contains([]string{"sync", "psync", "replconf", "script|debug"}, c.Full) || strings.HasPrefix(c.Full, "holdfast")
}

// tries sends a command in each harmless way: directly if it is rejected or read-only, and queued
// after MULTI.
func (u *person) tries(c *command.Command) {
	words := strings.Split(c.Full, "|")
	for i := 0; len(words) < max(c.Arity, -c.Arity); i++ {
		words = append(words, []string{"a1", "w1", "r1", "news", "x"}[i%5])
	}
	switch c.Full {
	case "hello", "auth", "quit", "reset", "multi", "exec", "discard": // nobody is refused, or told by MULTI below
		return
	case "eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro":
		words[2] = "0"
	case "pfmerge": // without a source, Redis 7 does not check the destination
		words = append(words, "a1")
	case "select":
		words[1] = "0"
	case "command|getkeys", "command|getkeysandflags":
		words = append(words[:2], "GET", "a1")
	}
	v, err := u.admin.Do(u.t.Context(), append([]string{"ACL", "DRYRUN", u.name}, words...)...)
	if err != nil && !strings.Contains(err.Error(), "not found") {
		u.t.Errorf("%s: %v", words, err)
		return
	}
	reads := c.Has(command.ReadOnly) && !c.Has(command.Blocking) || c.Name == "ping" || c.Name == "echo" || c.Name == "select" || c.Name == "unwatch" ||
		strings.HasPrefix(c.Full, "client|") && !slices.Contains([]string{"client|reply", "client|pause", "client|kill"}, c.Full)
	if err == nil && (v.Text != "OK" || reads) {
		u.asks("", words)
	}
	if u.asks("", []string{"MULTI"}) == "" {
		u.asks("in MULTI", words)
		if u.asks("", []string{"DISCARD"}) != "" {
			u.asks("in MULTI", []string{"EXEC"})
		}
	}
}

// asks makes a request and returns why it was refused.
func (u *person) asks(where string, words []string) (refusal string) {
	ctx, cancel := context.WithTimeout(u.t.Context(), time.Minute)
	defer cancel()
	_, err := u.conn.Do(ctx, words...)
	if _, isReply := err.(resp.Error); err != nil && !isReply {
		u.t.Errorf("%s %s: %v", u.name, words, err)
		return "no answer"
	}
	if err != nil && strings.Contains(err.Error(), "NOPERM ") {
		refusal = err.Error()
	}
	u.said[strings.TrimSpace(u.name+" "+where+" "+strings.Join(words, " "))] = refusal
	return refusal
}
