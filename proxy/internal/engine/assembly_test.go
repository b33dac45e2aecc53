package engine_test

import (
	"log/slog"

	"holdfast/conf"
	"holdfast/proxy"
	"holdfast/proxy/internal/engine"
)

// The engine's tests run the production assembly. They cannot import it, since it imports the engine.
func init() {
	engine.NewProcess = func(cfg *conf.ProxyConfig, log *slog.Logger) (engine.Process, error) { return proxy.New(cfg, log) }
}
