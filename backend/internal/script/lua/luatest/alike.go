package luatest

import (
	"fmt"
	"regexp"
	"strings"
)

var address = regexp.MustCompile(`(table|function|thread|userdata): (0x[0-9a-f]+|builtin\w*)`)

// Difference describes where two program outputs diverge. It returns "" if they differ only in
// addresses.
func Difference(got, want string) string {
	got, want = address.ReplaceAllString(got, "$1"), address.ReplaceAllString(want, "$1")
	if got == want {
		return ""
	}
	a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	two := func(lines []string) string { return strings.Join(lines[i:min(i+2, len(lines))], "\n") } // show two lines, since the first that differs may be only a length prefix
	return fmt.Sprintf("line %d of the output: got\n%s\nwant\n%s", i+1, two(a), two(b))
}
