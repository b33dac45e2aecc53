package scripts

import "testing"

func TestNamesPublish(t *testing.T) {
	for text, want := range map[string]bool{
		"publish": true, `redis.call("PUBLISH", c, m)`: true, "server.pcall([[Publish]], c, m)": true,
		"": false, "publis": false, "redis.call('spublish', c, m)": false, "redis.call('hset', k, 'published', 1)": false,
	} {
		if NamesPublish([]byte(text)) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}
