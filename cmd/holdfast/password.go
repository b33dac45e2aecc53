package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"holdfast/conf"
)

// passwordFlags are the --password and --password-file flags that all tools share.
type passwordFlags struct{ text, file string }

func (p *passwordFlags) register(f *pflag.FlagSet, usage string) {
	f.StringVarP(&p.text, "password", "a", "", usage+"; default: the environment variable REDISCLI_AUTH or HOLDFAST_PASSWORD")
	f.StringVar(&p.file, "password-file", "", "file whose first line is the password")
}

// read returns the password given by --password or --password-file. If neither is set, it returns the
// password from the environment.
func (p *passwordFlags) read() (string, error) {
	if p.text != "" || p.file == "" {
		return cmp.Or(p.text, os.Getenv("REDISCLI_AUTH"), conf.PasswordInEnvironment()), nil
	}
	passwords, err := conf.ReadPasswords(p.file)
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	return passwords[0], nil
}

// login returns the user and password for AUTH. A password from a file or the environment may also be sent to
// servers that require none. Such servers accept AUTH only with a user name, so login supplies "default".
func (p *passwordFlags) login(user string) (_, password string, err error) {
	if password, err = p.read(); password != "" && p.text == "" {
		user = cmp.Or(user, "default")
	}
	return user, password, err
}
