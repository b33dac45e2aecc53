package kernel

import "golang.org/x/sys/unix"

func init() { handlers[unix.SYS_EPOLL_WAIT] = handlers[unix.SYS_EPOLL_PWAIT] }
