package conf

import (
	"slices"
	"strings"
)

// formerDirectives lists the directives that Redis has removed without a replacement.
var formerDirectives = strings.Fields(`can-failover glueoutputbuf gopher-enabled really-use-vm shareobjects shareobjectspoolsize
	vm-enabled vm-max-memory vm-max-threads vm-page-size vm-pages vm-swap-file`)

func isFormer(name string) bool { return slices.Contains(formerDirectives, strings.ToLower(name)) }
