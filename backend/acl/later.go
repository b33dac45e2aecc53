package acl

import (
	"errors"
	"slices"
	"strings"
)

// errDatabases refuses Valkey's database rules, because ignoring one would widen a user's rights.
var errDatabases = errors.New("Holdfast cannot limit a user to some databases. Remove the db= or resetdbs rule, and limit the user with key patterns")

func limitsDatabases(rule string) bool {
	rule = strings.ToLower(rule)
	return rule == "resetdbs" || strings.HasPrefix(rule, "db=")
}

// laterNames lists the categories and commands of Redis 8 and Valkey that Holdfast lacks, and
// laterModules what precedes the dot in the commands of their modules.
var (
	laterNames = strings.Fields(`
		@array @bloom @cms @cuckoo @json @search @tdigest @timeseries @topk @vectorset
		arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop
		arring arscan arseek arset client|import-source clusterscan cluster|cancelslotmigrations cluster|flushslot
		cluster|getslotmigrations cluster|migrateslots cluster|migration cluster|slot-stats cluster|syncslots
		commandlog hotkeys trimslots vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem
		vsetattr vsim xcfgset xidmprecord xnack`)
	laterModules = []string{"bf", "cf", "cms", "ft", "json", "tdigest", "topk", "ts"}
)

// skipLater handles a + or - rule with an unknown name. If Redis 8 or Valkey has that name, the rule is
// ignored with a warning, because no user can run the command at a node. Any other name may be a typing
// error, and is refused.
func (e *editor) skipLater(rule string) error {
	name := strings.ToLower(rule[1:])
	parent, _, _ := strings.Cut(name, "|")
	module, _, dotted := strings.Cut(name, ".")
	later := slices.Contains(laterNames, name) || slices.Contains(laterNames, parent) || dotted && slices.Contains(laterModules, module)
	if !later || hasBlank(name) {
		return errUnknown
	}
	why := "Holdfast has no such command or category"
	if parent == "hotkeys" || parent == "commandlog" {
		why = "proxies allow this command to the users that may run SLOWLOG GET"
	}
	if e.warn != nil {
		e.warn("The ACL rule " + rule + " is ignored: " + why)
	}
	return nil
}
