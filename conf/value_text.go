package conf

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

func parseString(_ *Directive, text string, _ any) (any, error) { return text, nil }

func formatString(v any) string { return v.(string) }

// choose looks up word in d.Enum, ignoring case, and returns it in the spelling of d.Enum.
func (d *Directive) choose(word string) (string, error) {
	word = cmp.Or(laterWords[d.Name+" "+strings.ToLower(word)], word)
	i := slices.IndexFunc(d.Enum, func(w string) bool { return strings.EqualFold(w, word) })
	if i < 0 {
		return "", fmt.Errorf("argument(s) must be one of the following: %s", strings.Join(d.Enum, ", "))
	}
	return d.Enum[i], nil
}

func parseEnum(d *Directive, text string, _ any) (any, error) { return d.choose(text) }

// eventOrder lists the class letters of notify-keyspace-events in the order in which Redis prints
// them. eventAll lists the classes that the letter "A" stands for.
const (
	eventOrder = "g$lshzxetdnKEm"
	eventAll   = "g$lshzxetd"
)

var errEvents = redisText("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")

// parseEvents parses notify-keyspace-events. It removes duplicate event classes and sorts them in
// Redis's order, so that CONFIG GET answers as Redis does.
func parseEvents(_ *Directive, text string, _ any) (any, error) {
	set := strings.ReplaceAll(text, "A", eventAll)
	if strings.Trim(set, eventOrder) != "" {
		return nil, errEvents
	}
	var out strings.Builder
	for _, class := range eventOrder {
		if strings.ContainsRune(set, class) {
			out.WriteRune(class)
		}
	}
	// The alias "A" does not include the class "n" (new keys). Redis omits "n" when it prints "A"; it
	// is kept here so that parsing the result gives the same classes.
	return strings.Replace(out.String(), eventAll, "A", 1), nil
}

var errAddr = errors.New("argument must be host:port, an IPv6 host in brackets")

func parseAddr(d *Directive, text string, _ any) (any, error) {
	if text == "" {
		return "", nil
	}
	if strings.Contains(text, ",") {
		return nil, errors.New("argument must be one host:port, not a list")
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return nil, errAddr
	}
	n, err := strconv.ParseUint(port, 10, 16)
	toDial := d.Min > 0
	if err != nil || toDial && (n == 0 || host == "") || strings.ContainsAny(host, " \t") {
		return nil, errAddr
	}
	return net.JoinHostPort(host, port), nil
}

var errMasterPort = redisText("Invalid master port")

func parseHostPort(d *Directive, text string, _ any) (any, error) {
	words := strings.Fields(text)
	if len(words) == 0 || len(words) == 2 && strings.EqualFold(words[0], "no") && strings.EqualFold(words[1], "one") {
		return "", nil
	}
	if len(words) == 1 {
		addr, err := parseAddr(&Directive{Min: 1}, words[0], nil)
		if err != nil {
			return nil, errArgs
		}
		return addr, nil
	}
	if len(words) != 2 {
		return nil, errArgs
	}
	if _, err := strconv.ParseUint(words[1], 10, 16); err != nil { // as in Redis, port 0 is accepted although no master can answer there
		return nil, errMasterPort
	}
	return net.JoinHostPort(strings.Trim(words[0], "[]"), words[1]), nil
}

func formatHostPort(v any) string {
	if host, port, err := net.SplitHostPort(v.(string)); err == nil {
		return host + " " + port
	}
	return ""
}
