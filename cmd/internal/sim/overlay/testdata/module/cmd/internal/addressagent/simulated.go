package addressagent

import "os"

// Listen opens no socket: a simulated proxy calls its agent directly.
func Listen() (name string, socket *os.File, _ error) { return "", nil, nil }
