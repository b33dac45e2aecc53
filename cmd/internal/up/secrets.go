package up

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"holdfast/conf"
)

// secretsInEnvironment returns the passwords in this process's environment as flags.
func secretsInEnvironment() (flags []string) {
	for _, key := range []string{"requirepass", "password", "masterauth", "auth-pass", "sentinel-pass"} {
		if value := os.Getenv(conf.Variable(key)); value != "" {
			flags = append(flags, "--"+key, value)
		}
	}
	return flags
}

// command returns the component's arguments without the secret ones, and the environment variables that replace those.
// Other users can read the arguments of a process, but not its environment.
func (p *Part) command() (args, env []string) {
	args = []string{p.Args[0]}
	secrets := map[string]string{}
	for flag := range slices.Chunk(p.Args[1:], 2) {
		d := conf.Lookup(p.Kind, strings.Replace(strings.TrimPrefix(flag[0], "--"), "."+Group+".", ".", 1))
		switch {
		case d == nil || !d.Has(conf.Secret):
			args = append(args, flag...)
		case d.Has(conf.Repeated):
			secrets[d.Name] += flag[1] + "\n"
		default:
			secrets[d.Name] = flag[1]
		}
	}
	for name, value := range secrets {
		env = append(env, conf.Variable(name)+"="+value)
	}
	return args, env
}

// clientPassword returns the password with which `holdfast up` logs in to the nodes and proxies, or
// "".
func (o *Options) clientPassword() string {
	passwords := strings.Split(strings.TrimSpace(o.Extra.Value(conf.Node, "password")), "\n")
	if file := o.Extra.Value(conf.Node, "password-file"); file != "" {
		passwords, _ = conf.ReadPasswords(file) // the nodes report the error
	}
	return cmp.Or(o.Extra.Value(conf.Node, "requirepass"), strings.TrimSpace(cmp.Or(passwords...)))
}
