package types

// churn estimates how much free memory an arena should keep for reuse, in addition to the fixed
// keepDirty bytes. When large values are repeatedly deleted and written, the pages that a deletion
// returns to the system are faulted in again by the next write, which costs several times as much as
// the write itself. The estimate grows only in that pattern, not with deletions alone.
type churn struct {
	allowance int // extra bytes of free memory that the arena may keep
	returned  int // bytes of excess free memory returned to the system since the last Arena.Trim
}

const maxChurnAllowance = 112 << 20

// allocated records a large allocation. If the arena recently returned memory to the operating system,
// this allocation could have reused it. So c.allowance, the extra free memory that the arena may keep,
// grows by the bytes that could have been reused.
func (c *churn) allocated(bytes int) {
	missed := min(bytes, c.returned)
	c.returned -= missed
	c.allowance = min(c.allowance+missed, maxChurnAllowance)
}

// decay reduces the extra free memory that the arena may keep by the bytes that Arena.Trim has just
// released.
func (c *churn) decay(bytes int) { *c = churn{allowance: max(c.allowance-bytes, 0)} }
