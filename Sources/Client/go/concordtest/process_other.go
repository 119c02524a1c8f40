//go:build !linux

package concordtest

import "syscall"

func endWithParent() *syscall.SysProcAttr { return nil }
