package maxmemory

import (
	"errors"

	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// ApplyScore sets the process's oom_score_adj, which guides the kernel's OOM killer, to the value
// configured for the given role (Redis: server.c, setOOMScoreAdj).
func (g *Governor) ApplyScore(cfg *conf.NodeConfig, as role.Kind) error {
	if cfg.OOMScoreAdj == "no" {
		return g.oomScore.Restore()
	}
	score := cfg.OOMScores[0]
	if as != role.Master {
		score = cfg.OOMScores[1]
	}
	return g.oomScore.Set(score, cfg.OOMScoreAdj != "absolute")
}

var errScore = errors.New("Failed to set current oom_score_adj. Check server logs.")

// ChangeScore updates oom_score_adj for CONFIG SET. On failure it restores the previous value and
// returns the error for the client.
func (g *Governor) ChangeScore(next *conf.NodeConfig) error {
	err := g.ApplyScore(next, g.Role.Kind)
	if err == nil {
		return nil
	}
	g.Log.Warn("Unable to write oom_score_adj: " + err.Error())
	_ = g.ApplyScore(g.Config(), g.Role.Kind) // restores the former score
	return &conf.SetError{Name: "oom-score-adj", Err: errScore}
}

// ScoreRole sets the process's oom_score_adj for the role that the node is about to take.
func (g *Governor) ScoreRole(next role.Kind) {
	if next != g.Role.Kind || !g.oomScore.Changed() {
		if err := g.ApplyScore(g.Config(), next); err != nil {
			g.Log.Warn("Unable to write oom_score_adj: " + err.Error())
		}
	}
}
