package up

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// flagsFile has the flags of all components while the group runs, so that tools find its ports, logins and TLS.
// Unlike StateFile it is private, because it may have passwords.
const flagsFile = "up-flags.json"

func writeFlags(dir string, plan []Part) error {
	all := map[string][][]string{}
	for _, p := range plan {
		flags := slices.Clone(p.Args[1:])
		for flag := range slices.Chunk(flags, 2) {
			if flag[1] != "" && slices.Contains(supervise.Paths, flag[0][len("--"):]) {
				flag[1] = absolute(flag[1])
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
