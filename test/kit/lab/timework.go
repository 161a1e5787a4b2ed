package lab

import (
	"errors"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
)

// betweenRounds is longer than a daemon keeps the status for its page.
const betweenRounds = 150 * time.Millisecond

// TimeWork returns the medians of some rounds of work. The processor time is that of a machine's daemon,
// and of the programs that this process has waited for meanwhile.
func (l *Lab) TimeWork(node string, rounds int, work func()) (elapsed, processor time.Duration, err error) {
	used := func() time.Duration {
		var children syscall.Rusage
		daemon, missing := l.daemonProcesses(node)
		err = errors.Join(err, missing, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children))
		return processorTime(daemon) + time.Duration(children.Utime.Nano()+children.Stime.Nano())
	}
	var times, uses []time.Duration
	for range rounds {
		time.Sleep(betweenRounds)
		before := used()
		began := time.Now()
		work()
		times = append(times, time.Since(began))
		uses = append(uses, used()-before)
	}
	return figures.Percentile(times, 50), figures.Percentile(uses, 50), err
}
