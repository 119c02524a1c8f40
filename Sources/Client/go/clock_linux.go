package concord

import (
	"syscall"
	"unsafe"
)

// readClock reads CLOCK_BOOTTIME. The monotonic clock of package time stops while the machine is suspended.
func readClock() instant {
	const clockBoottime = 7
	var now syscall.Timespec
	// Safe: the kernel writes one timespec, and does not keep the pointer.
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&now)), 0)
	if errno != 0 {
		panic("concord: cannot read CLOCK_BOOTTIME: " + errno.Error())
	}
	return instant(now.Nano())
}
