// This program holds 1,000 locks with the default TTL, and measures what their renewals cost. It fails if they use more
// than one connection or 2 % of a core. The cluster is that of the CONCORD_… variables.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"syscall"
	"time"
	"unsafe"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

const (
	lockCount = 1000
	window    = 10 * time.Second
)

func main() {
	client, err := concord.New(concord.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	var held, ended sync.WaitGroup
	measured := make(chan struct{})
	for i := 0; i < lockCount; i++ {
		held.Add(1)
		ended.Add(1)
		go func(path string) {
			defer ended.Done()
			err := client.WithLock(context.Background(), path, concord.LockOptions{}, func(context.Context, *concord.Lock) error {
				held.Done()
				<-measured
				return nil
			})
			if err != nil {
				log.Fatal(err)
			}
		}(fmt.Sprint("/many/", i))
	}
	held.Wait()
	time.Sleep(time.Second)
	before := processorTime()
	time.Sleep(window)
	percent := 100 * float64(processorTime()-before) / float64(window)
	connections := activeConnections()
	close(measured)
	ended.Wait()
	fmt.Printf("%d locks held for %v: %.2f %% of a core, %d connection(s)\n", lockCount, window, percent, connections)
	if percent >= 2 || connections != 1 {
		log.Fatal("that is too much")
	}
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// activeConnections asks the kernel how many of this process's sockets have sent data within the window.
func activeConnections() (count int) {
	for descriptor := uintptr(0); descriptor < 10*lockCount; descriptor++ {
		var info syscall.TCPInfo
		size := uint32(syscall.SizeofTCPInfo)
		_, _, errno := syscall.Syscall6(syscall.SYS_GETSOCKOPT, descriptor, syscall.IPPROTO_TCP, syscall.TCP_INFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
		if errno == 0 && time.Duration(info.Last_data_sent)*time.Millisecond < window {
			count++
		}
	}
	return count
}
