package vip

import (
	"os/exec"
	"strings"
	"sync"
)

// starting is read-locked while a child process may not have executed its program yet. Until then
// it holds copies of the sockets of all parallel tests. A closed socket thus keeps its port, or
// the ownership of its tables.
var starting sync.RWMutex

// awaitClosed waits until no child process holds a socket that was closed earlier.
func awaitClosed() {
	starting.Lock()
	defer starting.Unlock()
}

// execute runs a command and returns its output. The tests start all their processes here.
func execute(command ...string) (string, error) {
	starting.RLock()
	out := &output{started: sync.OnceFunc(starting.RUnlock)}
	defer out.started()
	c := exec.Command(command[0], command[1:]...)
	c.Stdout, c.Stderr = out, out
	err := c.Run()
	return out.text.String(), err
}

func succeeds(command ...string) bool {
	_, err := execute(command...)
	return err == nil
}

// output collects a program's output, whose first byte proves that the program has started.
type output struct {
	text    strings.Builder
	started func()
}

func (o *output) Write(p []byte) (int, error) {
	o.started()
	return o.text.Write(p)
}
