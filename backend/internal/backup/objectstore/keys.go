package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"holdfast/conf"
)

const (
	accessKeyName    = "AWS_ACCESS_KEY_ID"
	secretKeyName    = "AWS_SECRET_ACCESS_KEY"
	sessionTokenName = "AWS_SESSION_TOKEN"
	maxKeyFile       = 1 << 20
)

// keysFrom returns the one source of keys that backup-credentials names. No source falls back on another, or on
// anonymous requests, so only "instance" can reach a metadata service.
func keysFrom(setting string) *credentials.Credentials {
	switch setting {
	case "":
		return credentials.New(keySource(keysInEnvironment))
	case "instance":
		return credentials.New(newInstanceRole())
	}
	read := func() (credentials.Value, error) { return keysAt(setting) }
	if info, err := os.Stat(setting); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		read = sync.OnceValues(read)
	}
	return credentials.New(keySource(read))
}

// looksLikeKeys matches id:secret, NAME=value, and either of Amazon's two keys alone.
var looksLikeKeys = regexp.MustCompile(`[:=\n]|^(AKIA|ASIA)[A-Z0-9]{16}|^[A-Za-z0-9+][A-Za-z0-9+/]{39}$`).MatchString

// checkCredentials refuses a setting that holds the keys themselves, which errors and CONFIG GET would show.
func checkCredentials(setting string) error {
	if _, err := os.Stat(setting); err != nil && !filepath.IsAbs(setting) && looksLikeKeys(setting) {
		return errors.New("the credentials must be the path of a file, not the keys themselves")
	}
	return nil
}

// keySource is a credentials.Provider that is asked before each request, so that rotated keys apply at once.
type keySource func() (credentials.Value, error)

func (keySource) IsExpired() bool                        { return true }
func (f keySource) Retrieve() (credentials.Value, error) { return f() }
func (f keySource) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return f()
}

func keysInEnvironment() (credentials.Value, error) {
	if file := variable("AWS_SHARED_CREDENTIALS_FILE"); file != "" && variable(accessKeyName) == "" {
		return keysAt(file)
	}
	keys, err := keysOf(variable)
	if err != nil {
		return keys, fmt.Errorf(`the environment %w: set %s and %s, or give backup-credentials (--credentials for holdfast backup) a file, or "instance" for the machine's role`,
			err, accessKeyName, secretKeyName)
	}
	return keys, nil
}

// keysAt reads a file of keys, or a directory with a file for each variable, which is how Kubernetes mounts a Secret.
func keysAt(path string) (credentials.Value, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return keysInDirectory(path)
	}
	text, err := readKeyFile(path)
	if err != nil {
		return credentials.Value{}, err
	}
	profile := cmp.Or(variable("AWS_PROFILE"), "default")
	values := chooseProfile(parseKeyFile(text), profile)
	keys, err := keysOf(func(name string) string { return values[name] })
	if err != nil {
		return keys, fmt.Errorf("the credentials file %s %w: it needs the lines %s=… and %s=…, under [%s] if it has profiles",
			path, err, accessKeyName, secretKeyName, profile)
	}
	return keys, nil
}

func keysInDirectory(dir string) (credentials.Value, error) {
	var unreadable error
	keys, err := keysOf(func(name string) string {
		text, err := readKeyFile(filepath.Join(dir, name))
		unreadable = cmp.Or(unreadable, unlessMissing(err))
		return text
	})
	if err != nil {
		err = fmt.Errorf("the credentials directory %s %w: it needs the files %s and %s", dir, err, accessKeyName, secretKeyName)
	}
	return keys, cmp.Or(unreadable, err)
}

func readKeyFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("reading the credentials: %w", err)
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxKeyFile))
	return strings.TrimSpace(conf.DecodeText(data)), err
}

// keysOf collects the keys by the names of their variables. Its error continues a sentence about their source.
func keysOf(value func(name string) string) (credentials.Value, error) {
	for _, name := range []string{accessKeyName, secretKeyName} {
		if value(name) == "" {
			return credentials.Value{}, errors.New("has no " + name)
		}
	}
	return credentials.Value{
		AccessKeyID: value(accessKeyName), SecretAccessKey: value(secretKeyName), SessionToken: value(sessionTokenName),
		SignerType: credentials.SignatureV4,
	}, nil
}

// parseKeyFile reads Amazon's shared credentials file or a file of variables. It returns the values by profile and
// upper-case name. Lines before the first [profile] belong to the profile "".
func parseKeyFile(text string) map[string]map[string]string {
	profiles, profile := map[string]map[string]string{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if header, ok := strings.CutPrefix(line, "["); ok {
			header, _, _ = strings.Cut(header, "]")
			profile = strings.TrimSpace(strings.TrimPrefix(header, "profile "))
		} else if name, value, ok := strings.Cut(strings.TrimPrefix(line, "export "), "="); ok && line[0] != '#' && line[0] != ';' {
			if profiles[profile] == nil {
				profiles[profile] = map[string]string{}
			}
			profiles[profile][strings.ToUpper(strings.TrimSpace(name))] = unquote(strings.TrimSpace(value))
		}
	}
	return profiles
}

// chooseProfile returns the wanted profile, else the lines outside of all profiles. If the user has asked for no
// profile in particular, a file's only profile serves too.
func chooseProfile(profiles map[string]map[string]string, wanted string) map[string]string {
	for name, values := range profiles {
		if name == wanted || wanted == "default" && len(profiles) == 1 {
			return values
		}
	}
	return profiles[""]
}

var trailingComment = regexp.MustCompile(`\s+[#;].*`)

// unquote returns a value without its quotes and without a comment that follows it.
func unquote(value string) string {
	if value != "" && (value[0] == '"' || value[0] == '\'') {
		if inner, _, closed := strings.Cut(value[1:], value[:1]); closed {
			return inner
		}
	}
	return trailingComment.ReplaceAllString(value, "")
}
