package up

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// secretsInEnvironment returns the passwords in this process's environment as flags.
func secretsInEnvironment() (flags []supervise.Flag) {
	for _, key := range []string{"requirepass", "password", "masterauth", "auth-pass", "sentinel-pass"} {
		if value := os.Getenv(conf.Variable(key)); value != "" {
			flags = append(flags, supervise.Flag{Key: key, Value: value})
		}
	}
	return flags
}

// withPasswordFile adds HOLDFAST_PASSWORD_FILE to the flags, unless they have a password.
func withPasswordFile(flags []supervise.Flag) []supervise.Flag {
	file := os.Getenv(conf.Variable("password-file"))
	if file == "" || slices.ContainsFunc(flags, func(f supervise.Flag) bool { return f.Key == "password" || f.Key == "password-file" }) {
		return flags
	}
	return append([]supervise.Flag{{Key: "password-file", Value: file}}, flags...)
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
	return cmp.Or(o.Extra.Value(conf.Node, "requirepass"), cmp.Or(o.groupPassword().Passwords...))
}

func (o *Options) groupPassword() *conf.GroupPassword {
	g := &conf.GroupPassword{PasswordFile: o.Extra.Value(conf.Node, "password-file")}
	for line := range strings.Lines(o.Extra.Value(conf.Node, "password")) {
		if line = strings.TrimSpace(line); line != "" {
			g.Passwords = append(g.Passwords, line)
		}
	}
	if g.PasswordFile != "" {
		g.Passwords, _ = conf.ReadPasswords(g.PasswordFile) // the nodes report the error
	}
	return g
}
