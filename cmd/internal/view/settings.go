package view

import (
	"context"
	"encoding/json"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// Do sends one request to a component.
func Do(ctx context.Context, kind conf.Part, addr string, args ...string) (v resp.Value, err error) {
	through := ask
	if kind == conf.Sentinel {
		through = askSentinel
	}
	err = through(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		v, err = c.Do(ctx, args...)
		return err
	})
	return v, err
}

// SharedSettings returns the node's protocol.SharedSettingsField, or nil if it has not reported that.
func (n Node) SharedSettings() (values map[string]string) {
	_ = json.Unmarshal([]byte(n.info[protocol.SharedSettingsField]), &values) // 0.2.0 lacks the field
	return values
}
