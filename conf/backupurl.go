package conf

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// BackupLocation is a parsed backup-url: either a directory or a bucket.
type BackupLocation struct {
	Dir string // empty for a bucket

	Bucket    string
	Prefix    string // empty, or ends with a slash
	Endpoint  string // http://host[:port] or https://host[:port]; empty if the URL names none
	Region    string
	PathStyle *bool // whether requests name the bucket in the path or in the host; nil if the URL does not say
	CAFile    string
	SSE       string // the service's own encryption: AES256, aws:kms, or empty for the bucket's default
	KMSKeyID  string
}

const backupURLForms = "write s3://bucket/prefix?endpoint=https://host or file:///directory"

var (
	errKeysInURL = errors.New("keys do not belong in the URL, which appears in logs and INFO: put them in a credentials file (backup-credentials), or in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	errEndpoint  = errors.New("an endpoint is https://host[:port] or http://host[:port], without a bucket or path; separate parameters with &")

	urlScheme    = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]{0,15}):/`)
	bucketName   = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]+[A-Za-z0-9]$`)
	plainWord    = regexp.MustCompile(`^[A-Za-z0-9_-]{1,32}$`)
	namesKey     = regexp.MustCompile(`(?i)key|secret|token|pass|credential|signature`)
	s3Parameters = []string{"endpoint", "region", "path-style", "ca-file", "sse", "sse-kms-key-id"}
)

// ParseBackupURL parses s3://bucket/prefix?parameters, file:///directory or the path of a directory. It refuses a URL
// that contains keys, so one that it accepts may be shown. Its errors quote nothing that could be a key.
func ParseBackupURL(text string) (BackupLocation, error) {
	text = strings.TrimSpace(text)
	match := urlScheme.FindStringSubmatch(text)
	switch {
	case text == "":
		return BackupLocation{}, errors.New("the URL is empty: " + backupURLForms)
	case match == nil && strings.Contains(text, "://"):
		return BackupLocation{}, errors.New("the URL does not begin with a scheme: " + backupURLForms)
	case match == nil:
		return BackupLocation{Dir: filepath.Clean(text)}, nil
	}
	scheme, rest := strings.ToLower(match[1]), text[len(match[1])+1:]
	switch scheme {
	case "file":
		return parseFileURL(rest)
	case "s3":
		return parseS3URL(strings.TrimLeft(rest, "/"))
	case "gs", "gcs":
		return BackupLocation{}, fmt.Errorf("%s:// is not supported: for Google Cloud Storage, write s3://bucket/prefix?endpoint=https://storage.googleapis.com and use HMAC keys", scheme)
	}
	return BackupLocation{}, fmt.Errorf("%s:// is not supported: %s", scheme, backupURLForms)
}

// parseFileURL parses what follows "file:".
func parseFileURL(rest string) (BackupLocation, error) {
	path := strings.TrimPrefix(rest, "//")
	if strings.HasPrefix(path, "localhost/") {
		path = strings.TrimPrefix(path, "localhost")
	}
	switch {
	case hasLogin(path):
		return BackupLocation{}, errors.New("a file:// URL has no user or host: mount the file system, and write file:///directory")
	case strings.Contains(path, "?"):
		return BackupLocation{}, errors.New("a file:// URL has no parameters; write %3F for a question mark in the path")
	case path == "":
		return BackupLocation{}, errors.New("the URL names no directory: write file:///directory")
	}
	return BackupLocation{Dir: filepath.Clean(decodePercent(path))}, nil
}

// parseS3URL parses what follows "s3://". It does not use url.Parse, whose errors quote their input.
func parseS3URL(rest string) (BackupLocation, error) {
	path, query, _ := strings.Cut(rest, "?")
	bucket, prefix, _ := strings.Cut(path, "/")
	switch {
	case hasLogin(rest):
		return BackupLocation{}, errKeysInURL
	case strings.Contains(bucket, ":") || strings.HasSuffix(bucket, ".amazonaws.com"):
		return BackupLocation{}, errors.New("the bucket follows s3://, and the server is a parameter: write s3://bucket/prefix?endpoint=https://host:port")
	case strings.Contains(path, "&") && strings.Contains(path, "="):
		return BackupLocation{}, errors.New("parameters follow a question mark: write s3://bucket/prefix?endpoint=https://host")
	case !bucketName.MatchString(bucket) || len(bucket) > 63 || strings.Contains(bucket, ".."):
		return BackupLocation{}, errors.New("s3:// must be followed by the name of a bucket: 3 to 63 letters, digits, dots and hyphens")
	}
	l := BackupLocation{Bucket: bucket}
	if err := cmp.Or(l.setPrefix(decodePercent(prefix)), l.setParameters(query)); err != nil {
		return BackupLocation{}, err
	}
	return l, nil
}

// hasLogin reports whether text, a URL without its scheme, begins with "user@" or "user:password@". A secret key
// may contain slashes, so the @ can be anywhere after the colon.
func hasLogin(text string) bool {
	first, _, _ := strings.Cut(text, "/")
	first, _, _ = strings.Cut(first, "?")
	return strings.Contains(text, "@") && strings.ContainsAny(first, ":@")
}

// decodePercent decodes percent escapes. Text with a % that begins no escape is meant literally.
func decodePercent(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

func (l *BackupLocation) setPrefix(prefix string) error {
	for part := range strings.FieldsFuncSeq(prefix, func(r rune) bool { return r == '/' }) {
		if part == "." || part == ".." {
			return errors.New(`the prefix cannot contain "." or ".." between slashes`)
		}
		l.Prefix += part + "/"
	}
	return nil
}

func (l *BackupLocation) setParameters(query string) error {
	var seen []string
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case !slices.Contains(s3Parameters, name):
			return unknownParameter(name)
		case slices.Contains(seen, name):
			return fmt.Errorf("the parameter %s is given twice", name)
		case value == "": // probably an unset variable, and the default would send the data elsewhere
			return fmt.Errorf("the parameter %s has no value: give one, or remove it", name)
		}
		if err := l.setParameter(name, decodePercent(value)); err != nil {
			return err
		}
		seen = append(seen, name)
	}
	if l.KMSKeyID != "" && l.SSE != "aws:kms" {
		return errors.New("sse-kms-key-id needs sse=aws:kms")
	}
	return nil
}

func (l *BackupLocation) setParameter(name, value string) error {
	switch name {
	case "endpoint":
		return l.SetEndpoint(value)
	case "region":
		if l.Region = value; !plainWord.MatchString(value) {
			return errors.New("a region is a name such as eu-west-1; separate parameters with &")
		}
	case "path-style":
		on, known := map[string]bool{"true": true, "yes": true, "1": true, "false": false, "no": false, "0": false}[strings.ToLower(value)]
		if l.PathStyle = &on; !known {
			return errors.New("path-style must be true or false")
		}
	case "ca-file":
		l.CAFile = value
	case "sse":
		if value != "AES256" && value != "aws:kms" {
			return errors.New("sse must be AES256 or aws:kms")
		}
		l.SSE = value
	case "sse-kms-key-id":
		l.KMSKeyID = value
	}
	return nil
}

func unknownParameter(name string) error {
	known := "the parameters are " + strings.Join(s3Parameters, ", ")
	switch {
	case namesKey.MatchString(name) && !strings.Contains(name, "kms"):
		return errKeysInURL
	case !plainWord.MatchString(name):
		return errors.New("unknown parameter: " + known)
	}
	return fmt.Errorf("unknown parameter %s: %s", name, known)
}

// SetEndpoint sets Endpoint from a URL, or from a host with an optional port, which means HTTPS.
func (l *BackupLocation) SetEndpoint(text string) error {
	if strings.Contains(text, "@") {
		return errKeysInURL
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Path+u.RawQuery+u.Fragment != "" {
		return errEndpoint
	}
	if port, err := strconv.ParseUint(cmp.Or(u.Port(), "443"), 10, 16); err != nil || port == 0 || strings.HasSuffix(u.Host, ":") {
		return errEndpoint
	}
	l.Endpoint = u.Scheme + "://" + strings.ToLower(u.Host)
	return nil
}
