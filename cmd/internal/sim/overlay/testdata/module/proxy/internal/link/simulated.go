package link

import (
	"fmt"
	"os"
)

// simulatedProcessID replaces processID, which all simulated proxies would share.
func simulatedProcessID() string { return fmt.Sprintf("%010x", os.Getpid()) }
