package view

import (
	"fmt"
	"strconv"
)

// Size formats a number of bytes as INFO does, such as 1.50M.
func Size(bytes int64) string {
	v, units := float64(bytes), []string{"B", "K", "M", "G", "T"}
	for len(units) > 1 && v >= 1024 {
		v, units = v/1024, units[1:]
	}
	if units[0] == "B" {
		return strconv.FormatInt(bytes, 10) + "B"
	}
	return fmt.Sprintf("%.2f%s", v, units[0])
}
