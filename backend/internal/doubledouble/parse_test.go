package doubledouble

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"testing"
)

// In these texts, Z stands for 200,000 zeros.
func expandZeros(text string) string {
	return strings.ReplaceAll(text, "Z", strings.Repeat("0", 200_000))
}

func TestParseLongNumbers(t *testing.T) {
	for text, want := range map[string]float64{
		"1Ze-200000": 1, "-25Z.E-200001": -2.5, "+.Z1e200001": 1, "Z7": 7, "Z": 0, "1eZ2": 100, "0xZ1p4": 16,
		"9007199254740993Ze-200000": 1 << 53, "9007199254740993Z1e-200001": 1<<53 + 2,
		"1Z": math.Inf(1), "1e1Z": math.Inf(1), "1e-1Z": 0,
	} {
		got, err := ParseFloat(expandZeros(text))
		if got != want || errors.Is(err, strconv.ErrRange) != math.IsInf(want, 0) {
			t.Errorf("%s is %v, want %v (error: %t)", text, got, want, err != nil)
		}
	}
	for _, text := range []string{"--Z", "Z.1.", "Ze", "Ze+-1", "1e1Zx", ".eZ", "Z "} {
		if _, err := ParseFloat(expandZeros(text)); !errors.Is(err, strconv.ErrSyntax) {
			t.Errorf("%s is accepted", text)
		}
	}
}
