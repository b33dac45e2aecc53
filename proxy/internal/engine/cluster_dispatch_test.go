package engine

import (
	"slices"
	"testing"

	"holdfast/backend/command"
	"holdfast/proxy/internal/cluster"
)

func TestShortestRequestWithAKeyHasASlot(t *testing.T) {
	key := []byte("key")
	command.Each(func(cmd *command.Command) {
		args := slices.Repeat([][]byte{key}, int(max(cmd.Arity, -cmd.Arity)))
		if first := int(cmd.First); first > 0 && first < len(args) && slotOf(cmd, args) != cluster.Slot(key) {
			t.Errorf("%s with %d arguments has slot %d", cmd.Full, len(args), slotOf(cmd, args))
		}
	})
}
