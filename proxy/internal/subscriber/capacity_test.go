package subscriber

import "testing"

func TestCapacityKeepsAReserve(t *testing.T) {
	for c, want := range map[Capacity][3]int64{ // Free, Share and Excess
		{10_000, 0}:       {9000, 563, 0},
		{10_000, 8999}:    {1, 1, 0},
		{10_000, 9000}:    {0, 0, 0},
		{10_000, 9500}:    {-500, 0, 0},
		{10_000, 9501}:    {-501, 0, 501},
		{100_000, 10_000}: {80_000, 5000, 0},
		{4000, 2000}:      {1000, 63, 0},
		{200, 84}:         {16, 1, 0},
		{200, 200}:        {-100, 0, 100},
		{1, 0}:            {1, 1, 0},
	} {
		if got := [3]int64{c.Free(), c.Share(), c.Excess()}; got != want {
			t.Errorf("%+v: got %v, want %v", c, got, want)
		}
	}
}
