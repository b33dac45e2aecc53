package conf

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// PasswordMark is an empty file in a component's directory. It records that the component has required the group's
// password, so that a forgotten variable or flag does not open the data to everybody.
type PasswordMark struct {
	file     string // "" for a proxy that has no directory
	required bool   // the settings require the group's password
	waived   bool   // the settings do without it on purpose
}

// PasswordMarkOf returns the mark of the component that cfg configures.
func PasswordMarkOf[C Config](cfg *C) PasswordMark {
	switch c := any(cfg).(type) {
	case *NodeConfig:
		return newPasswordMark(&c.Common, "node", false)
	case *SentinelConfig:
		return newPasswordMark(&c.Common, "sentinel", false)
	case *ProxyConfig:
		if c.Dir != "" { // proxies may share it
			return newPasswordMark(&c.Common, fmt.Sprint("proxy-", cmp.Or(c.Port, c.TLS.Port)), c.AuthPass != "" || c.Join != "")
		}
	}
	return PasswordMark{}
}

// newPasswordMark returns the mark of the named component. With otherLogin, the nodes check its clients' passwords.
func newPasswordMark(c *Common, component string, otherLogin bool) PasswordMark {
	return PasswordMark{
		file:     filepath.Join(c.Dir, component+".password-required"),
		required: c.PasswordRequired(),
		waived:   c.PasswordOptional || c.RequirePass != "" || otherLogin,
	}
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
