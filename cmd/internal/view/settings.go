package view

import (
	"context"
	"encoding/json"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Text sends one request to a component, and returns the text of its reply.
func Text(ctx context.Context, kind conf.Part, addr string, args ...string) (text string, err error) {
	through := ask
	if kind == conf.Sentinel {
		through = askSentinel
	}
	err = through(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		v, err := c.Do(ctx, args...)
		text = v.Text
		return err
	})
	return text, err
}

// SharedSettings returns the node's protocol.SharedSettingsField, or nil if it has not reported that.
func (n Node) SharedSettings() (values map[string]string) {
	_ = json.Unmarshal([]byte(n.info[protocol.SharedSettingsField]), &values) // 0.2.0 lacks the field
	return values
}
