package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"../cluster"
)

// witnessVariable holds a member's address, and makes this program a witness.
const witnessVariable = "FLOODS_WITNESS"

// A witness runs the bystander in a process of its own. Among the goroutines of a flood, the bystander would wait for
// seconds on a busy machine, however fast the member answers.
type witness struct {
	input io.Closer
	// ended is closed once the process has gone, and the testimony is complete.
	ended chan struct{}
	testimony
}

type testimony struct {
	Calls   int
	Slowest time.Duration
	Failure string
}

// startWitness returns once the bystander has its lease and its watch.
func startWitness(address string) (*witness, error) {
	command := exec.Command("/proc/self/exe")
	command.Env = append(os.Environ(), witnessVariable+"="+address)
	command.Stderr = os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	input, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return nil, err
	}
	w, reports := &witness{input: input, ended: make(chan struct{})}, json.NewDecoder(output)
	listen := func() {
		if err := reports.Decode(&w.testimony); err != nil && w.Failure == "" {
			w.Failure = fmt.Sprintf("the well-behaved client has not reported: %v", err)
		}
	}
	listen()
	hasStarted := w.Failure == ""
	go func() {
		listen()
		command.Wait()
		close(w.ended)
	}()
	if !hasStarted {
		return nil, w.finish()
	}
	return w, nil
}

// finish lets the bystander end its round, and returns its failure.
func (w *witness) finish() error {
	w.input.Close()
	<-w.ended
	if w.Failure != "" {
		return errors.New(w.Failure)
	}
	return nil
}

// testify is the witness's process. It reports after its start, and again after a failure or the end of its input.
func testify(address string) {
	bystander, err := newBystander(&cluster.Member{Address: address})
	report := func() {
		var seen testimony
		if bystander != nil {
			seen.Calls, seen.Slowest = bystander.calls, bystander.slowest
		}
		if err != nil {
			seen.Failure = err.Error()
		}
		json.NewEncoder(os.Stdout).Encode(seen)
	}
	if report(); err != nil {
		return
	}
	end, cancel := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	err = bystander.runUntil(end)
	report()
}
