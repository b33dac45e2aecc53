package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// usersStories are about users whose rules, passwords and accounts change. Each line begins
// with the client that sends the request. admin always connects to the node, the others to the
// node or to the proxy in front of it. CLOSED is the answer of a closed connection.
var usersStories = map[string]string{
	"turned off": `
		admin ACL SETUSER bob on >p +@all ~* &*
		bob AUTH bob p
		admin ACL SETUSER bob off
		bob GET a
		bob MULTI
		bob SET a 1
		bob EXEC
		bob ACL WHOAMI
		late AUTH bob p
		late ACL WHOAMI`,
	"default turned off": `
		early GET a
		admin ACL SETUSER default off
		early GET a
		late GET a
		late GET
		late AUTH default x
		admin ACL SETUSER default on
		late GET a
		late AUTH x`,
	"requirepass": `
		early GET a
		admin CONFIG SET requirepass s
		early SET a 1
		late PING
		late GET a
		late AUTH x
		late AUTH s
		late GET a
		late RESET
		late GET a
		late AUTH default s
		late ACL WHOAMI`,
	"many logins on one connection": `
		admin ACL SETUSER bob on nopass +@all -client ~* &*
		bob AUTH bob
		bob AUTH bob x
		bob CLIENT ID
		bob ACL WHOAMI
		bob AUTH nosuch x
		bob ACL WHOAMI
		bob AUTH default x
		bob ACL WHOAMI
		bob HELLO 2 AUTH nosuch x
		bob ACL WHOAMI
		bob RESET
		bob ACL WHOAMI`,
	"channels": `
		admin ACL SETUSER bob on >p +@all -psubscribe -monitor ~* &news*
		bob AUTH bob p
		bob SUBSCRIBE other
		bob GET a
		bob SUBSCRIBE news1
		bob SUBSCRIBE news1 other
		bob GET a
		bob PSUBSCRIBE news*
		bob UNSUBSCRIBE news1
		bob GET a
		bob MONITOR
		bob GET a
		bob PUBLISH other x
		bob PUBLISH news1 x`,
	"rights that change": `
		admin ACL SETUSER bob on >p +@all -flushall ~* &*
		bob AUTH bob p
		bob MULTI
		bob GET a
		bob EXEC
		admin ACL SETUSER bob -get
		bob GET a
		bob MULTI
		bob GET a
		bob SET a 1
		bob EXEC
		admin ACL SETUSER bob +get resetkeys ~x
		bob GET a
		bob GET x
		bob MULTI
		bob GET x
		bob SET a 1
		bob DISCARD
		admin ACL SETUSER bob -multi
		bob MULTI
		bob GET x
		bob EXEC`,
	"watched keys": `
		admin ACL SETUSER bob on >p +@all -flushall ~a* &*
		bob AUTH bob p
		bob WATCH b
		bob SET a 1
		bob WATCH a
		bob WATCH b
		bob MULTI
		bob SET a 2
		bob EXEC
		bob MULTI
		bob WATCH b
		bob EXEC`,
	"databases": `
		admin ACL SETUSER bob on >p +@all -select +select|1 ~* &*
		bob AUTH bob p
		bob SELECT 0
		bob SELECT 2
		bob SELECT 1
		bob SET a 1
		admin ACL SETUSER bob -select
		bob BLPOP list 0.01
		bob GET a`,
	"scripts": `
		admin ACL SETUSER bob on >p +@all -get ~a* &*
		bob AUTH bob p
		bob EVAL return(redis.call('GET','a')) 0
		bob EVAL return(redis.call('SET','b',1)) 0
		bob EVAL return(1) 1 b`,
	"others' connections": `
		admin ACL SETUSER bob on >p +@all -client|kill ~* &*
		bob AUTH bob p
		bob CLIENT KILL TYPE pubsub
		bob CLIENT KILL USER nosuch
		other CLIENT KILL USER nosuch
		other CLIENT KILL USER bob SKIPME x`,
	"waiting": `
		admin ACL SETUSER bob on >p +@all ~*
		admin ACL SETUSER eve on >p +@all -wait ~*
		bob AUTH bob p
		bob SET a 1
		bob WAIT 0 10
		eve AUTH eve p
		eve WAIT 0 10`,
	"deleted": `
		admin ACL SETUSER bob on >p +@all ~* &*
		bob AUTH bob p
		bob SET a 1
		admin ACL DELUSER bob
		bob GET a
		other GET a`,
}

// A client of the proxy gets the same answers as at the node, whatever happens to the users.
func TestUsersAreThoseOfTheNode(t *testing.T) {
	testkit.Slow(t)
	for name, story := range usersStories {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			there, behind := redistest.Start(t), redistest.Start(t)
			_, here := startProxy(t, "--master", behind.Addr)
			want, got := tell(t, story, there.Addr, there.Addr), tell(t, story, behind.Addr, here)
			for i := range want {
				if got[i] != want[i] {
					t.Errorf("%s\n   at the node %s", got[i], want[i])
				}
			}
		})
	}
}

// tell plays a story and returns each line with its answer.
func tell(t *testing.T, story, node, addr string) (lines []string) {
	t.Helper()
	people := map[string]*conn{}
	for line := range strings.Lines(strings.TrimSpace(story)) {
		words := strings.Fields(line)
		c := people[words[0]]
		if c == nil {
			at := addr
			if words[0] == "admin" {
				at = node
			}
			c = connect(t, at)
			people[words[0]] = c
		}
		answer := c.ask(words[1:]...)
		if strings.HasPrefix(answer, "-WRONGPASS") && words[1] == "GET" { // is answered why before it is closed
			answer = c.ask("PING")
		}
		if slices.Equal(words[1:], []string{"CLIENT", "ID"}) && answer[0] != '-' {
			answer = "a number"
		}
		lines = append(lines, strings.Join(words, " ")+": "+answer)
	}
	return lines
}

// ask is do for a connection that may be closed.
func (c *conn) ask(args ...string) string {
	v, err := c.Do(c.ctx, args...)
	if err != nil && v.Err() == nil {
		return "CLOSED"
	}
	return text(v)
}
