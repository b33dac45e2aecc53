package view

import (
	"context"

	"holdfast/backend/client"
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

// Outline returns what the node tells about its settings.
func (n Node) Outline() conf.Outline { return conf.ParseOutline(n.info["holdfast_settings"]) }
