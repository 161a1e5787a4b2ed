package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"
)

// awaitFormerDaemon waits for the last thread of a machine's previous daemon, as a service manager
// does before a restart. A process leaves its namespace with its first thread, but keeps its ports
// and locks until the last one has ended.
func (l *Lab) awaitFormerDaemon(node string) error {
	pid, err := os.ReadFile(l.path(node, "pid"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := poll(ctx, func() bool { return !exiting("/proc/" + string(pid)) }); err != nil {
		return fmt.Errorf("the previous daemon on %s (process %s) has not exited: %w", node, pid, err)
	}
	return nil
}

// exiting reports whether the process with this directory in /proc has begun to exit, and still has
// a thread that runs. It is false for a live process that has reused the number.
func exiting(dir string) bool {
	stat, _ := os.ReadFile(dir + "/stat") // empty if the process is gone
	// These are the fields 3, 9 and 20 of proc_pid_stat(5), counted from the end of the name.
	const state, flags, threads = 0, 6, 17
	const pfExiting = 0x4
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) <= threads {
		return false
	}
	bits, _ := strconv.ParseUint(fields[flags], 10, 64)
	return bits&pfExiting != 0 && (fields[state] != "Z" || fields[threads] != "1")
}
