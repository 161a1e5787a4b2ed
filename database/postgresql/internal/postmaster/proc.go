package postmaster

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/local"
)

// ticks are the unit of times in /proc, which is the same on every machine.
type ticks int64

const tick = 10 * time.Millisecond

// uptime is 0 where it isn't known.
func uptime() ticks {
	text, _ := os.ReadFile("/proc/uptime")
	seconds, _, _ := strings.Cut(string(text), " ")
	n, _ := strconv.ParseInt(strings.Replace(seconds, ".", "", 1), 10, 64)
	return ticks(n)
}

// stat is zero for a process that has ended.
type stat struct {
	state      string
	used, born ticks
	forked     bool // and has started no program since
	exiting    bool // it runs none of its code any more
}

// Flags of a process: PF_EXITING and PF_FORKNOEXEC in the kernel's sched.h.
const (
	exiting    = 0x4
	forkNoExec = 0x40
)

func read(p local.Process) stat {
	text := file(p, "stat")
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:]) // 3 and later of proc(5)
	if len(fields) < 20 {
		return stat{}
	}
	number := func(field int) ticks {
		n, _ := strconv.ParseInt(fields[field-3], 10, 64)
		return ticks(n)
	}
	return stat{fields[0], number(14) + number(15), number(22), number(9)&forkNoExec != 0, number(9)&exiting != 0}
}

func file(p local.Process, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.ID, name))
	return string(text)
}

// untitled is false of a child, and of a process that is ending. A child names its job only when
// its client has spoken.
func untitled(p local.Process) bool {
	if read(p).forked {
		return false
	}
	title := file(p, "cmdline")
	return title != "" && !strings.HasPrefix(title, "postgres: ")
}

// collectsLog is true of the logging collector, which outlives the postmaster and has no part in the data.
func collectsLog(p local.Process) bool {
	return strings.HasSuffix(strings.TrimRight(file(p, "cmdline"), " \x00"), ": logger")
}

// Sleep is a process at one instant.
type Sleep struct {
	process  local.Process
	asleep   bool
	switches string // how often it has left the processor
}

// SleepOf notes whether a process sleeps now. A signal would have woken it.
func SleepOf(p local.Process) Sleep {
	s := Sleep{process: p}
	for line := range strings.Lines(file(p, "status")) {
		s.asleep = s.asleep || strings.HasPrefix(line, "State:\tS")
		if strings.Contains(line, "ctxt_switches:") {
			s.switches += line
		}
	}
	return s
}

// Lasts reports whether the process has slept ever since.
func (s Sleep) Lasts() bool { return s.asleep && SleepOf(s.process) == s }
