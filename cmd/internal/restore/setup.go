package restore

import (
	"context"
	"fmt"
	"strings"

	"holdfast/backend/check"
	"holdfast/backend/resp"
	"holdfast/conf"
)

const theFunctions = "the functions (--functions=false leaves them out)"

// setup is what a restore does besides keys.
type setup struct {
	libraries, scripts []string
	users              []conf.Pair
	settings           settingsPlan
	plan               []string // sentences for the user
}

func (s *setup) note(format string, args ...any) {
	s.plan = append(s.plan, fmt.Sprintf(format, args...))
}

func (j *job) planSetup(ctx context.Context) error {
	if err := inOrder(ctx, j.planFunctions, j.planUsers, j.planSettings); err != nil {
		return err
	}
	return j.checkSizes()
}

// require returns an error if the user may not run a command. The request must be invalid.
func (j *job) require(ctx context.Context, purpose string, request ...string) error {
	v, err := j.link.ask(ctx, anyDB, request...)
	if err == nil && isDenied(v) {
		return fmt.Errorf("cannot restore %s: %s %s: %s", purpose, request[0], request[1], v.Text)
	}
	return err
}

func (j *job) planFunctions(ctx context.Context) error {
	switch libraries := j.contents.Libraries; {
	case len(libraries) == 0:
	case j.Functions || j.Libraries:
		j.setup.libraries = libraries
		if j.keepsLibraries() {
			j.setup.note("Will restore the functions of these libraries, unless the server has them: %s", list(libraryNames(libraries)))
		} else {
			j.setup.note("Will restore the functions of these libraries: %s", list(libraryNames(libraries)))
		}
		if err := j.require(ctx, theFunctions, "FUNCTION", "RESTORE", ""); err != nil {
			return err
		}
	default:
		j.setup.note("Left out the function libraries (%s); --functions restores them", list(libraryNames(libraries)))
	}
	switch scripts := j.contents.Scripts; {
	case len(scripts) == 0:
	case j.Functions:
		j.setup.scripts = scripts
		j.setup.note("Will load %s", Count(len(scripts), "script"))
		return j.require(ctx, "the scripts", "SCRIPT", "LOAD", "(")
	default:
		j.setup.note("Left out the scripts of SCRIPT LOAD (%d); --functions restores them", len(scripts))
	}
	return nil
}

func (j *job) keepsLibraries() bool { return j.KeepExisting && !j.Functions }

func libraryNames(libraries []string) (names []string) {
	for _, code := range libraries {
		shebang, _, _ := strings.Cut(code, "\n")
		_, name, _ := strings.Cut(shebang, "name=")
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

// restoreFunctionsEarly restores the functions before any key is deleted, since only the attempt shows whether
// the server accepts them. A server that is out of memory gets them after the keys.
func (j *job) restoreFunctionsEarly(ctx context.Context) error {
	v, err := j.sendLibraries(ctx)
	if isError(v, "OOM") {
		return nil
	}
	return functionError(v, err)
}

func (j *job) restoreFunctions(ctx context.Context) error { return functionError(j.sendLibraries(ctx)) }

func functionError(v resp.Value, err error) error {
	if err == nil && v.Err() != nil {
		return fmt.Errorf("cannot restore %s: %w", theFunctions, v.Err())
	}
	return err
}

// sendLibraries sends the libraries that are still to be restored, and returns the reply that stopped it.
func (j *job) sendLibraries(ctx context.Context) (resp.Value, error) {
	for len(j.setup.libraries) > 0 {
		n, policy := len(j.setup.libraries), "REPLACE"
		if j.keepsLibraries() {
			n, policy = 1, "APPEND"
		}
		v, err := j.link.ask(ctx, anyDB, "FUNCTION", "RESTORE", check.FunctionPayload(j.setup.libraries[:n]...), policy)
		j.changed = j.changed || v.Err() == nil
		if kept := policy == "APPEND" && strings.Contains(v.Text, "already exists"); err != nil || v.Err() != nil && !kept {
			return v, err
		}
		j.setup.libraries = j.setup.libraries[n:]
	}
	return resp.Value{}, nil
}

func (j *job) restoreScripts(ctx context.Context) error {
	for _, script := range j.setup.scripts {
		j.changed = true
		if _, err := j.link.do(ctx, anyDB, "SCRIPT", "LOAD", script); err != nil {
			return fmt.Errorf("cannot restore the scripts: %w", err)
		}
	}
	return nil
}

func namesOf(pairs []conf.Pair) (names []string) {
	for _, p := range pairs {
		names = append(names, p.Name)
	}
	return names
}
