package up

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// flagsFile has the flags of all components while the group runs, so that tools find its ports, logins and TLS.
// Unlike StateFile it is private, because it may have passwords. Those from the environment stay off the disk.
const flagsFile = "up-flags.json"

func writeFlags(dir string, plan []Part) error {
	all := map[string][][]string{}
	for _, p := range plan {
		var flags []string
		for flag := range slices.Chunk(p.Args[1:], 2) {
			key, value := flag[0][len("--"):], flag[1]
			if value != "" && slices.Contains(supervise.Paths, key) {
				value = absolute(value)
			}
			fromEnvironment := slices.ContainsFunc(secretsInEnvironment(), func(f supervise.Flag) bool { return f.Value == value })
			if isPassword := strings.Contains(key, "pass") || key == "masterauth"; !isPassword || !fromEnvironment {
				flags = append(flags, flag[0], value)
			}
		}
		all[p.Kind.String()] = append(all[p.Kind.String()], flags)
	}
	text, _ := json.Marshal(all) // strings cannot fail
	return conf.WriteAtomic(filepath.Join(dir, flagsFile), text, 0o600)
}

// Configs returns the configurations with which the group in dir has started its components of one kind.
func Configs[C conf.Config](dir string, kind conf.Part) (configs []*C, _ error) {
	var all map[string][][]string
	text, err := os.ReadFile(filepath.Join(dir, flagsFile))
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	for _, flags := range all[kind.String()] {
		settings, err := conf.New[C](flags...)
		if err != nil {
			return nil, err
		}
		configs = append(configs, settings.Config())
	}
	return configs, err
}
