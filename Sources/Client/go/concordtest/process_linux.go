package concordtest

import "syscall"

// endWithParent keeps a server from outliving a test that panics or times out, which runs no cleanup.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
