package conf

import "strings"

// join validates a proxy that joins with a token, and loads the token from join-file, which overrides HOLDFAST_JOIN.
func (v validator) join(c *ProxyConfig) {
	given := Of(*c)
	for _, name := range []string{"sentinels", "group", "master", "replicas", "cluster", "auth-user", "auth-pass",
		"sentinel-user", "sentinel-pass", "requirepass", "tls-group-ca", "tls-replication", "tls-auth-clients-user"} {
		if value, _ := given.Value(name); value != Lookup(Proxy, name).Default {
			v.fault(name, "cannot be combined with join: the token names the group and is the proxy's only login, and clients log in as themselves. Remove one of them")
		}
	}
	if c.Join != "" && v.overridesFileVariable("join") {
		c.JoinFile = ""
	}
	if c.JoinFile == "" {
		return
	}
	switch text, err := ReadText(inDir(v.workDir, c.JoinFile)); {
	case c.Join != "" && v.at("join", "") != variablePlace("join"):
		v.fault("join-file", "cannot be combined with join: remove one of them")
	case err != nil:
		v.fault("join-file", "%w", err)
	case strings.TrimSpace(text) == "":
		v.fault("join-file", "%s is empty: write the output of holdfast token create into it", c.JoinFile)
	default:
		c.Join, v.secretFiles = strings.TrimSpace(text), append(v.secretFiles, c.JoinFile)
	}
}
