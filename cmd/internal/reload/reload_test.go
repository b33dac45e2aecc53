package reload

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"testing"
)

// `holdfast serve` of an earlier release undoes a reload if a component answers with an Error.
func TestEarlierSupervisorsSeeASuccess(t *testing.T) {
	requests, stop := Listen(slog.New(slog.DiscardHandler))
	defer stop()
	go func() {
		for answer := range requests {
			answer(Succeeded([]string{"port"}, nil))
		}
	}()
	conn := dial(os.Getpid())
	defer conn.Close()
	var earlier struct{ Error string }
	if err := json.NewDecoder(conn).Decode(&earlier); err != nil || earlier.Error != "" {
		t.Errorf("%+v, %v", earlier, err)
	}
	if err := AskChild(t.Context(), os.Getpid()); !errors.Is(err, Note("Not applied until a restart: port")) {
		t.Error(err)
	}
}
