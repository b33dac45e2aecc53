package check_test

import (
	"io"
	"strings"
	"testing"

	"holdfast/backend/check"
)

func TestWarningsNeedNoDecodingAndKeepTheResult(t *testing.T) {
	const input = "no snapshot \xfa\xfa\x11holdfast-disputed\x40\x053 \"k\" \xfa\x11holdfast-disputed"
	for _, result := range []error{nil, io.ErrUnexpectedEOF} {
		var file, said strings.Builder
		err := check.WarnOfDisputes(func(w io.Writer) error {
			for i := range len(input) {
				_, _ = w.Write([]byte{input[i]})
			}
			return result
		}, &said)(&file)
		if err != result || file.String() != input || strings.Count(said.String(), `key "k" in database 3`) != 1 {
			t.Errorf("error %v, file %q, warnings %q", err, &file, &said)
		}
	}
}
