package lab

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	secondBurst = 4 * time.Second  // until the second round of announcements is over
	idleWindow  = 12 * time.Second // of processor time
)

// Cost is what the daemons of the members use while nothing happens.
type Cost struct {
	Active, Standby float64 // percent of a core
	Resident        float64 // megabytes, on the active node
}

// Idle lets a cluster settle, and then measures it. A database server is not counted.
func (l *Lab) Idle(ctx context.Context, judge *Observer, holder string) (Cost, error) {
	if err := judge.Watch(ctx, secondBurst); err != nil {
		return Cost{}, err
	}
	active, err := l.daemonProcesses(holder)
	if err != nil {
		return Cost{}, err
	}
	standby, err := l.daemonProcesses(Other(holder))
	if err != nil {
		return Cost{}, err
	}
	activeBefore, standbyBefore, from := processorTime(active), processorTime(standby), time.Now()
	err = judge.Watch(ctx, idleWindow)
	percent := func(used time.Duration) float64 { return 100 * used.Seconds() / time.Since(from).Seconds() }
	return Cost{percent(processorTime(active) - activeBefore), percent(processorTime(standby) - standbyBefore), float64(resident(active)) / 1e6}, err
}

// daemonProcesses are one for solevip, and all on the machine for other programs.
func (l *Lab) daemonProcesses(node string) ([]int, error) {
	if l.Program != Solevip {
		return processes(l.Namespace(node))
	}
	pid, err := l.daemonPID(node)
	return []int{pid}, err
}

// Memory is the resident memory of all processes on a machine, in bytes.
func (l *Lab) Memory(node string) (int64, error) {
	pids, err := l.platform().processes(node)
	return resident(pids), err
}

// DaemonMemory is the resident memory of a machine's daemon, in bytes.
func (l *Lab) DaemonMemory(node string) (int64, error) {
	pids, err := l.daemonProcesses(node)
	return resident(pids), err
}

func resident(pids []int) int64 {
	var total int64
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			continue // it ended meanwhile
		}
		_, after, _ := strings.Cut(string(text), "VmRSS:")
		var kilobytes int64
		fmt.Sscan(after, &kilobytes)
		total += kilobytes * 1024
	}
	return total
}

// Processor is the time that all processes on a machine have spent on a processor.
func (l *Lab) Processor(node string) (time.Duration, error) {
	pids, err := processes(l.Namespace(node))
	return processorTime(pids), err
}

func processorTime(pids []int) time.Duration {
	var total time.Duration
	for _, pid := range pids {
		// The clock of clock_getcpuclockid(3) counts nanoseconds; /proc counts in steps of 10 ms.
		var used unix.Timespec
		if unix.ClockGettime(int32(^pid<<3|2), &used) == nil { // or it ended meanwhile
			total += time.Duration(used.Nano())
		}
	}
	return total
}
