package persist

import (
	"testing"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/fitness"
)

func TestOnlyDoubtAboutTheMasterKeepsData(t *testing.T) {
	for _, fault := range []*fitness.Fault{nil, {Memory: true}, {Dropped: true}} {
		u := Unapplied{Keeper: &Keeper{Deps: Deps{State: new(engine.State)}}}
		u.Keeper.Fitness.SetFault(fault)
		if dir, err := u.Keep(t.Context()); dir != "" || err != nil {
			t.Errorf("%+v: kept %q, %v", fault, dir, err)
		}
	}
}
