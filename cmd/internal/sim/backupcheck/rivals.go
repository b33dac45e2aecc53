package backupcheck

import (
	"context"

	"holdfast/backend/check"
)

// DismissRivals runs `holdfast backup dismiss` for the branches that contest the group's own, if the master reports any.
func (b *Backup) DismissRivals() error {
	info, err := b.awaitReady()
	if err != nil || info["holdfast_backup_branch_state"] != check.BranchContested {
		return err
	}
	return b.group.Operate(checkLimit, func(ctx context.Context) error {
		histories, _, err := check.BackupOptions{}.Open(ctx, storeURL)
		if err != nil {
			return err
		}
		for _, h := range histories {
			branch := h.Branch()
			if h.Group() != info["holdfast_group"] || branch.State != check.BranchContested || branch.ID == info["master_replid"] {
				continue
			}
			if err := h.(check.StoredHistory).Dismiss(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}
