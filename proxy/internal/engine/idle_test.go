package engine

import "testing"

// Closing a client that is still owed a reply would lose that reply, which may hold a popped element.
func TestClientThatIsOwedAReplyIsNotIdle(t *testing.T) {
	for state, enter := range map[string]func(*client){
		"a node has its request":        func(c *client) { c.pending = 1 },
		"its input is stalled":          func(c *client) { c.stalled = true },
		"a node is asked on its behalf": func(c *client) { c.awaitsAnswer = true },
		"its EXEC is being completed":   func(c *client) { c.completion = new(execCompletion) },
		"its reply waits for a replica": func(c *client) { c.delayed = new(delayedMessages) },
	} {
		c := new(client)
		if !canTimeOut(c) {
			t.Fatal("a client that waits for nothing cannot time out")
		}
		if enter(c); canTimeOut(c) {
			t.Errorf("a client can time out while %s", state)
		}
	}
}
