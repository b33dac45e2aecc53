package conf

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// PasswordMark is an empty file in a component's directory. It records that the component has required the group's
// password, so that a forgotten variable or flag does not open the data to everybody.
type PasswordMark struct {
	file     string // "" for a proxy that has no directory
	required bool   // the settings require the group's password
	waived   bool   // the settings do without it on purpose
}

// PasswordMarkFile returns the path of the mark of a node or sentinel that has the given directory.
func PasswordMarkFile(dir string, part Part) string {
	return filepath.Join(dir, part.String()+markSuffix)
}

const markSuffix = ".password-required"

// PasswordMarkOf returns the mark of the component that cfg configures.
func PasswordMarkOf[C Config](cfg *C) PasswordMark {
	switch c := any(cfg).(type) {
	case *NodeConfig:
		return newPasswordMark(PasswordMarkFile(c.Dir, Node), &c.Common, requirepassHolds(c.RequirePass, c.ACLFile, c.Users))
	case *SentinelConfig:
		return newPasswordMark(PasswordMarkFile(c.Dir, Sentinel), &c.Common, requirepassHolds(c.RequirePass, c.ACLFile, c.Users))
	case *ProxyConfig:
		if c.Dir != "" {
			name := fmt.Sprint("proxy-", cmp.Or(c.Port, c.TLS.Port), markSuffix) // proxies may share the directory
			nodesCheckLogins := c.AuthPass != "" || c.Join != ""
			return newPasswordMark(filepath.Join(c.Dir, name), &c.Common, c.RequirePass != "" || nodesCheckLogins)
		}
	}
	return PasswordMark{}
}

// newPasswordMark returns a mark. With replaced, other settings protect the component in place of the group's password.
func newPasswordMark(file string, c *Common, replaced bool) PasswordMark {
	return PasswordMark{file: file, required: c.PasswordRequired(), waived: c.PasswordOptional || replaced}
}

var opensDefaultUser = regexp.MustCompile(`(?i)^default\s.*\bnopass\b`).MatchString

// requirepassHolds reports whether requirepass is certain to protect the default user. An ACL file or a user line overrides it.
func requirepassHolds(requirepass, aclFile string, users []string) bool {
	return requirepass != "" && aclFile == "" && !slices.ContainsFunc(users, opensDefaultUser)
}

// Check returns an error if the directory has the mark, and the settings have lost the password.
func (m PasswordMark) Check() error {
	if m.required || m.waived || !m.exists() {
		return nil
	}
	return fmt.Errorf("the directory %s has been used with the group's password, but none is set: "+
		"set it again with password-file, password or %s. To remove the password on purpose, "+
		"start once with --password-optional yes: see docs/security.md#remove-the-password", filepath.Dir(m.file), Variable("password"))
}

// Update creates or removes the mark, according to settings that are in force.
func (m PasswordMark) Update() error {
	switch exists := m.exists(); {
	case m.required && !exists:
		return errors.Join(os.MkdirAll(filepath.Dir(m.file), 0o700), WriteAtomic(m.file, nil, 0o600))
	case m.waived && !m.required && exists:
		return os.Remove(m.file)
	}
	return nil
}

func (m PasswordMark) exists() bool {
	_, err := os.Stat(m.file)
	return err == nil
}
