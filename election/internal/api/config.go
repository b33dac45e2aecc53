//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/acl/userconf"
	"holdfast/backend/resp"
	"holdfast/conf"
)

type param struct {
	name  string
	valid func(text string) bool // nil accepts any value
}

// params lists the parameters of SENTINEL CONFIG in Redis's reply order (sentinel.c,
// sentinelConfigGetCommand). They are local to this sentinel.
var params = []param{
	{"resolve-hostnames", isYesNo},
	{"announce-hostnames", isYesNo},
	{"announce-ip", func(text string) bool { return text == "" || conf.IsHost(text) }},
	{"announce-port", func(text string) bool {
		n, err := strconv.ParseUint(text, 10, 16)
		return err == nil && strconv.FormatUint(n, 10) == text
	}},
	{"sentinel-user", nil},
	{"sentinel-pass", nil},
	{"loglevel", func(text string) bool {
		return slices.Contains([]string{"debug", "verbose", "notice", "warning", "nothing"}, strings.ToLower(text))
	}},
}

func isYesNo(text string) bool {
	return strings.EqualFold(text, "yes") || strings.EqualFold(text, "no")
}

// configCommand handles SENTINEL CONFIG GET|SET.
func configCommand(c *conn, args [][]byte) {
	switch sub := strings.ToUpper(string(args[0])); {
	case sub == "GET":
		c.configGet(args[1:])
	case sub == "SET" && len(args) > 2:
		c.configSet(args[1:])
	default:
		c.fail("ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...]/ SET <param> <value> [<param> <value> ...] are supported.")
	}
}

func (c *conn) configGet(patterns [][]byte) {
	var found []string
	for _, pattern := range patterns {
		for _, p := range params {
			if matches(strings.ToLower(string(pattern)), p.name) && !slices.Contains(found, p.name) {
				found = append(found, p.name)
			}
		}
	}
	c.out = resp.AppendMap(c.out, c.proto, len(found))
	for _, name := range found {
		c.out = resp.AppendBulkString(resp.AppendBulkString(c.out, name), c.server.valueOf(name))
	}
}

func (s *Server) valueOf(name string) string {
	text, _ := s.Settings.Value(name)
	return text
}

// configSet handles SENTINEL CONFIG SET. It validates all parameters before it changes any, and
// replies with the reason if this sentinel cannot apply a value.
func (c *conn) configSet(args [][]byte) {
	pairs, err := pairsOf(args)
	if err == nil {
		err = c.server.File.Check(pairs)
	}
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.saved("CONFIG SET", c.server.File.Set(pairs))
}

// saved replies to a command that changed a setting. err is the result of saving it to the file.
func (c *conn) saved(command string, err error) {
	if err != nil {
		c.server.Log.Warn("Cannot update the configuration file, so this " + command + " is lost when the sentinel stops: " + err.Error())
		c.fail(userconf.SaveReply(err, "ERR Failed to save config file. Check server logs."))
		return
	}
	c.ok()
}

// pairsOf reads the arguments of CONFIG SET; the errors are Redis's (sentinel.c,
// sentinelConfigSetCommand), without the leading ERR.
func pairsOf(args [][]byte) (pairs []conf.Pair, err error) {
	for i := 0; i < len(args); i += 2 {
		given := string(args[i])
		name := strings.ToLower(given)
		at := slices.IndexFunc(params, func(p param) bool { return p.name == name })
		switch {
		case at < 0:
			return nil, fmt.Errorf("Invalid argument '%s' to SENTINEL CONFIG SET", given)
		case slices.ContainsFunc(pairs, func(p conf.Pair) bool { return p.Name == name }):
			return nil, fmt.Errorf("Duplicate argument '%s' to SENTINEL CONFIG SET", given)
		case i+1 == len(args):
			return nil, fmt.Errorf("Missing argument '%s' value", given)
		}
		value := string(args[i+1])
		if valid := params[at].valid; valid != nil {
			if !valid(value) {
				return nil, fmt.Errorf("Invalid value '%s' to SENTINEL CONFIG SET '%s'", value, given)
			}
			if name != "announce-ip" {
				value = strings.ToLower(value)
			}
		}
		pairs = append(pairs, conf.Pair{Name: name, Value: value})
	}
	return pairs, nil
}
