package catalog

import (
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// parseKeys sets the key positions of cmd. It reports whether cmd has keys and the positions cover all of
// them. Positions that cover only some are still enough to find the slot.
func parseKeys(cmd *command.Command, fields []resp.Value) (all bool) {
	all = true
	for _, v := range fields[keySpecsField].Elems {
		parts := v.Pairs()
		flags := parts["flags"].Strings()
		spec, usable := parseKeySpec(parts["begin_search"].Pairs(), parts["find_keys"].Pairs())
		if slices.Contains(flags, "not_key") {
			spec.Flags = command.NotKey
		}
		if usable {
			cmd.Specs = append(cmd.Specs, spec)
		}
		all = all && usable && !slices.Contains(flags, "incomplete")
	}
	if first, step := int(fields[firstKeyField].Int), int(fields[keyStepField].Int); first > 0 && step > 0 {
		cmd.First, cmd.Last, cmd.Step = first, int(fields[lastKeyField].Int), step
		if len(cmd.Specs) == 0 {
			cmd.Specs = []command.KeySpec{specOfRange(cmd)}
		}
	}
	if cmd.Has(command.MovableKeys) && !slices.ContainsFunc(cmd.Specs, isMovable) {
		return false // the server finds the keys with code of its own
	}
	return all && cmd.HasKeys()
}

// parseKeySpec returns false for a specification of an unknown type, or with positions that are invalid.
func parseKeySpec(begin, find map[string]resp.Value) (k command.KeySpec, usable bool) {
	switch spec := begin["spec"].Pairs(); begin["type"].Text {
	case "index":
		k.Begin, k.Index = command.AtIndex, int(spec["index"].Int)
	case "keyword":
		k.Begin, k.Keyword, k.From = command.AtKeyword, strings.ToUpper(spec["keyword"].Text), int(spec["startfrom"].Int)
	}
	spec := find["spec"].Pairs()
	k.Step = int(spec["keystep"].Int)
	switch find["type"].Text {
	case "range":
		k.Find, k.Last, k.Limit = command.Range, int(spec["lastkey"].Int), int(spec["limit"].Int)
	case "keynum":
		k.Find, k.CountAt, k.First = command.Counted, int(spec["keynumidx"].Int), int(spec["firstkey"].Int)
	}
	return k, (k.Index > 0 || k.Keyword != "") && k.Find != command.Nowhere && k.Step > 0 && k.CountAt >= 0
}

// specOfRange converts the first key, last key and step, which are all that servers before Redis 7.0 report.
func specOfRange(cmd *command.Command) command.KeySpec {
	last := cmd.Last
	if last >= 0 {
		last = max(0, last-cmd.First)
	}
	return command.KeySpec{Begin: command.AtIndex, Index: cmd.First, Find: command.Range, Last: last, Step: cmd.Step}
}

func isMovable(k command.KeySpec) bool {
	return k.Begin == command.AtKeyword || k.Find == command.Counted
}
