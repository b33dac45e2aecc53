package serve

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// takeDirective checks the value of a directive, and records it for the components that it applies to.
func (o *options) takeDirective(e conf.Entry) error {
	targets, err := supervise.Route(e.Key, checkAllowed)
	if right := rightKey(e.Key); err != nil && right != "" {
		return fmt.Errorf("has the wrong table or prefix: %s", moveAdvice(e.Place, right))
	}
	if errors.Is(err, supervise.ErrUnknown) {
		return fmt.Errorf("%w; see holdfast serve --help", err)
	} else if err != nil {
		return err
	}
	o.lines = append(o.lines, line{e, targets})
	for _, t := range targets {
		text, err := e.Text(t.Directive)
		if err == nil && text != "" && (slices.Contains(supervise.Paths, t.Name) || t.Name == hookKey) {
			text, err = filepath.Abs(text)
		}
		if err != nil {
			return err
		}
		if why := t.UnitWarning(text); why != "" {
			o.warnings = append(o.warnings, conf.Warning{Place: e.Place, Why: why}.String())
			text += "ms" // or the component would warn again, about a generated file
		}
		o.users.Note(t, text)
		o.add(t.Kind, t.Directive, text, e.Place == conf.Place{})
	}
	return nil
}

// add records a value. The values of a repeatable flag, such as --user, accumulate.
func (o *options) add(kind conf.Part, d *conf.Directive, text string, isFlag bool) {
	if earlier := o.settings.Value(kind, d.Name); isFlag && d.Has(conf.Repeated) && d.Type != conf.Save && earlier != "" {
		separator := " "
		if d.Type == conf.Lines {
			separator = "\n"
		}
		text = earlier + separator + text
	} else if isFlag && earlier != "" && earlier != text && o.flags.Value(kind, d.Name) == "" {
		o.overridden.Add(kind, d.Name, earlier)
	}
	if isFlag {
		o.flags.Add(kind, d.Name, text)
	}
	o.settings = slices.DeleteFunc(o.settings, func(s supervise.Setting) bool { return s.Kind == kind && s.Key == d.Name })
	if text != "" || d.Name != floatingKey && d.Name != hookKey { // 0.2.0 would refuse even an empty value
		o.settings.Add(kind, d.Name, text)
	}
}

var (
	// derived lists the directives that follow from the list of machines, or that only the supervisor needs.
	derived = []string{
		"supervised", "join", "cluster", "monitor.name", "raft.id", "raft.advertise", "raft.members", "raft.single",
		"announce-ip", "announce-port", "replica-announce-ip", "replica-announce-port",
	}
	// exclusive lists the directives that name something which two processes cannot share.
	exclusive = []string{"unixsocket", "pidfile", "aclfile"}
)

// checkAllowed refuses the directives that a machine does not allow, in addition to those of supervise.Route.
func checkAllowed(t supervise.Target) error {
	switch name := t.Name; {
	case slices.Contains(derived, name):
		return supervise.ErrDerived
	case name == "requirepass":
		return errors.New("is not the password with which the components log in to each other: use password-file or password")
	case (name == "port" || name == "tls-port") && t.Kind != conf.Proxy:
		return fmt.Errorf("use proxy.%s for the endpoint, or port-offset to move all ports", name)
	case !t.Shared && (name == "tls-group-ca" || name == "tls-group-optional"):
		return errors.New("applies to the whole machine")
	case t.Shared && slices.Contains(exclusive, name):
		return fmt.Errorf("the components cannot share it: prefix the key with node., sentinel. or proxy., as in node.%s", name)
	}
	return nil
}
