package serve

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// options are the contents of the configuration file and the command line.
type options struct {
	peers      []string // hosts of the machines that bootstrap the group
	join       []string // hosts of running machines whose group this machine may be added to
	address    string   // this machine's host, if the user has named it
	outer      string   // its host behind NAT; address is then only where it listens
	dir        string
	group      string
	portOffset int
	metrics    bool // serve the metrics of all components at one port
	lines      []line
	settings   supervise.Settings
	overridden supervise.Settings // values that a flag has replaced
	flags      supervise.Settings // the settings that flags have given
	postponed  supervise.Settings // values that a reload withholds from the components until a restart
	users      supervise.SentinelUsers
	warnings   []string
}

// kinds lists the components in the order in which they start.
var kinds = []conf.Part{conf.Sentinel, conf.Node, conf.Proxy}

// Flags lists the main flags of `holdfast serve`, for shell completion.
func Flags() []string {
	return []string{"--peers", "--join", "--address", "--announce-ip", "--dir", "--group", "--port-offset", "--password-file", "--tls-group-ca", "--backup-url", "--metrics", "--check"}
}

// parse reads the arguments: an optional TOML file, and then flags, which override the file.
func parse(args []string) (*options, error) {
	o := &options{dir: supervise.DefaultDir, group: supervise.DefaultGroup}
	entries, err := o.readEntries(args)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if problem := o.take(e); problem != nil {
			err = errors.Join(err, &conf.Error{Place: e.Place, Key: e.Key, Err: problem})
		}
	}
	if err != nil {
		return nil, err
	}
	if len(o.peers)+len(o.join) == 0 {
		return nil, errors.New("no machines are named: list all machines of the group with --peers, or a running one with --join (peers or join in a file)")
	}
	o.users.Limit(o.settings)
	o.warnings = slices.Concat(o.warnings, o.users.Warnings, o.misplaced())
	o.dir, err = filepath.Abs(o.dir)
	return o, err
}

func (o *options) readEntries(args []string) (entries []conf.Entry, err error) {
	file, args := conf.SplitFlags(args)
	if file != "" {
		if entries, err = conf.ReadEntries(file); err != nil {
			return nil, err
		}
	}
	var flags []supervise.Flag
	flags, o.warnings, err = supervise.ReadFlags(args, "peers", "join")
	for _, f := range flags {
		entries = append(entries, conf.Entry{Key: f.Key, Value: f.Value})
	}
	return entries, err
}

// ownTypes has the types of the keys that are not passed on to the components.
var ownTypes = map[string]conf.Type{
	"peers": conf.List, "join": conf.List, "address": conf.String, "dir": conf.String, "group": conf.String, "port-offset": conf.Int,
	"metrics": conf.Bool, "announce-ip": conf.String,
}

func (o *options) take(e conf.Entry) error {
	typ, own := ownTypes[e.Key]
	if !own {
		return o.takeDirective(e)
	}
	text, err := e.Text(&conf.Directive{Type: typ})
	if err != nil {
		return err
	}
	if strings.HasPrefix(text, "--") {
		return errors.New("needs a value")
	}
	switch e.Key {
	case "peers":
		o.peers, err = parseHosts(text)
	case "join":
		if o.join, err = parseHosts(text); strings.HasPrefix(text, "hf1_") && len(text) > 63 && !strings.Contains(text, ".") { // too long for a host
			err = errors.New("a token is for holdfast proxy --join: name a running machine here")
		}
	case "address":
		o.address, err = parseHost(text)
	case "announce-ip":
		o.outer, err = parseHost(text)
	case "dir":
		o.dir = text
	case "metrics":
		o.metrics = text == "yes"
	case "group":
		if o.group = text; !conf.IsGroupName(text) {
			err = errors.New("a name may contain only letters, digits and . - _")
		}
	case "port-offset":
		if o.portOffset, err = strconv.Atoi(text); err != nil || o.portOffset > maxPortOffset {
			err = fmt.Errorf("must be a number from 0 to %d, got %q", maxPortOffset, text)
		}
	}
	return err
}

func parseHosts(text string) (hosts []string, _ error) {
	words, _ := (&conf.Directive{Type: conf.List}).Parse(text, nil) // Entry.Text has checked it
	for _, word := range words.([]string) {
		host, err := parseHost(word)
		if err != nil {
			return nil, err
		}
		if slices.Contains(hosts, host) {
			return nil, fmt.Errorf("%s is listed twice", host)
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}

// parseHost returns the canonical form of a host, so that machines can compare hosts as strings.
func parseHost(text string) (string, error) {
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	switch {
	case err == nil && ip.IsUnspecified():
		return "", fmt.Errorf("%s names no machine: use the address at which the other machines reach it", text)
	case err == nil:
		return ip.String(), nil
	case !conf.IsHost(text):
		return "", fmt.Errorf("%q must be an IP address or a host name, without a port; port-offset moves the ports of all machines", text)
	}
	return strings.ToLower(text), nil
}
