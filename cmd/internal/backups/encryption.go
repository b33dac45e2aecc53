package backups

import (
	"slices"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// keyPeriods returns nil for a node's files, which are never encrypted.
func keyPeriods(t check.History) []check.KeyPeriod {
	if stored, ok := t.(interface{ KeyPeriods() []check.KeyPeriod }); ok {
		return stored.KeyPeriods()
	}
	return nil
}

func hasEncrypted(t check.History) bool {
	return slices.ContainsFunc(keyPeriods(t), func(p check.KeyPeriod) bool { return p.Recipients != "" })
}

// WarnOfCleartext adds a warning if a restore into a file, or into the server with the given INFO, loses the encryption.
func (m *Moment) WarnOfCleartext(toFile bool, server resp.Info) {
	switch url := server["holdfast_backup_url"]; {
	case !hasEncrypted(m.timeline):
	case toFile:
		m.Warnings = append(m.Warnings, "This backup has been encrypted, but the output is not. A group that loads it "+
			"uploads the data in the clear, unless every machine has backup-recipients.")
	case url != "" && server["holdfast_backup_recipients"] == "":
		m.Warnings = append(m.Warnings, "This backup has been encrypted, but the master will upload the restored data in the clear to "+url+
			". To prevent that, first set backup-recipients on every machine, and restart them one at a time.")
	}
}
