// Package postmaster reads what the kernel and the pid file say of a PostgreSQL server's processes.
// It also shuts the server down, by signals. It needs no connection: a server that stops accepts none.
package postmaster

import (
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/host/proc"
)

// Of is the server that has this data directory.
type Of string

// pidFile returns the process number and the status that the postmaster has recorded.
func (data Of) pidFile() (id int, status string, err error) {
	text, err := local.ReadNote(filepath.Join(string(data), "postmaster.pid"))
	lines := strings.Split(string(text), "\n")
	id, _ = strconv.Atoi(lines[0])
	if len(lines) > 7 {
		status = strings.TrimSpace(lines[7])
	}
	return id, status, err
}

// First is the postmaster, whether it answers or hangs. It is zero where none runs.
func (data Of) First() local.Process {
	id, _, _ := data.pidFile()
	return data.Child(strconv.Itoa(id))
}

// All are the server's processes. Those that wait for a client outlive the postmaster for a moment.
func (data Of) All() []local.Process { return local.In(string(data), "postgres", "postmaster") }

// Working are those that may still do something. The kernel is taking the memory from the others,
// which lasts seconds with large shared buffers.
func (data Of) Working() []local.Process {
	return slices.DeleteFunc(data.All(), func(p local.Process) bool { return gauge.StatOf(p.ID).Exiting })
}

// Clients are the processes that serve a TCP connection. Those of replicas are left out.
func (data Of) Clients() []local.Process {
	return slices.DeleteFunc(data.All(), func(p local.Process) bool { return !servesClient(Title(p)) })
}

// remoteTitle has the client's address and port, and then the activity.
var remoteTitle = regexp.MustCompile(`^postgres: .*\S\(\d+\) (\S*)`)

// servesClient is false until the login has worked.
func servesClient(title string) bool {
	match := remoteTitle.FindStringSubmatch(title)
	return match != nil && !strings.Contains(title, " walsender ") &&
		!slices.Contains([]string{"", "initializing", "authentication", "startup"}, match[1])
}

// FinishShutdown reports whether a shutdown has left only the postmaster, which frees the shared memory
// and ends. The status is read before the processes, because no session begins after it.
//
// It ends the processes of connections that came during the shutdown, and have not sent their login. The
// server would wait for those, only to refuse them.
func (data Of) FinishShutdown(l Run) bool {
	if l.Checkpointer.Runs() || !data.Stopping() {
		return false
	}
	left := slices.DeleteFunc(data.Working(), collectsLog)
	for _, p := range left {
		if gauge.StatOf(p.ID).Parent == l.First.ID && !strings.HasPrefix(Title(p), "postgres: ") {
			_ = p.Signal(unix.SIGTERM) // one that stays only delays the stop
		}
	}
	return slices.Equal(left, []local.Process{l.First})
}

// Starting reports whether the server runs, and lets nobody log in yet.
func (data Of) Starting() bool {
	_, status, _ := data.pidFile()
	return (status == "" || status == "starting") && data.First().Runs()
}

// Stopping reports whether the server was told to shut down. It lets nobody log in any more.
func (data Of) Stopping() bool {
	_, status, _ := data.pidFile()
	return status == "stopping" && data.First().Runs()
}

// Stopped reports whether a signal has stopped the postmaster.
func (data Of) Stopped() bool { return gauge.StatOf(data.First().ID).State == "T" }

// Process says whether the server runs. The children of a dead postmaster don't count: they end at
// their next wait. A process without a child's title may be a postmaster that has no pid file yet.
func (data Of) Process() dbstate.Process {
	if data.First().Runs() || slices.ContainsFunc(data.All(), untitled) {
		return dbstate.ProcessRuns
	}
	if _, _, err := data.pidFile(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return dbstate.ProcessUnknown
	}
	return dbstate.ProcessGone
}

// Child is the server's process with a number, or zero. After a power cut, or in a container, the
// number may be somebody else's.
func (data Of) Child(number string) local.Process {
	id, _ := strconv.Atoi(number)
	if p := local.ProcessOf(id); p.WorksIn(string(data)) {
		return p
	}
	return local.Process{}
}

// Run identifies one run of the server, by its postmaster and its checkpointer. The checkpointer
// ends only at a crash or a shutdown.
type Run struct{ First, Checkpointer local.Process }

// Crashed reports whether the postmaster is ending all its children, because one of them crashed.
// That takes seconds where one hangs or dumps core.
func (data Of) Crashed(l Run) bool {
	if l.Checkpointer == (local.Process{}) || l.Checkpointer.Runs() || !l.First.Runs() {
		return false
	}
	_, status, _ := data.pidFile() // afterwards: a shutdown records itself before the checkpointer ends
	return status == "ready"
}

// Knock is the instant at which a login begins, as the kernel counts it.
type Knock struct {
	at    ticks
	first local.Process
	used  ticks // of the processor, by the postmaster
}

// Knock is called just before a login.
func (data Of) Knock() Knock {
	first := data.First()
	return Knock{uptime(), first, ticks(gauge.StatOf(first.ID).Used)}
}

// deafAfter is how long a postmaster may take to accept a connection.
const deafAfter = ticks(2 * time.Second / tick)

// Ignores reports whether the postmaster hangs, given a login that has had no answer yet. Each
// accepted connection gets a process at once, and a slow login is slow in that process. A
// postmaster that only waits for a processor doesn't hang.
func (data Of) Ignores(k Knock) bool {
	if k.at == 0 || uptime()-k.at < deafAfter || !k.first.Runs() {
		return false
	}
	if now := gauge.StatOf(k.first.ID); now.State == "R" && ticks(now.Used)-k.used < deafAfter {
		return false
	}
	return !slices.ContainsFunc(data.All(), func(p local.Process) bool { return ticks(gauge.StatOf(p.ID).Born) >= k.at })
}

// ticks are the unit of times in /proc, which is the same on every machine.
type ticks int64

const tick = 10 * time.Millisecond

// uptime is the clock that dates the start of a process. It is 0 where it isn't known.
func uptime() ticks {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now)
	return ticks(time.Duration(now.Nano()) / tick)
}

// untitled is false of a child, and of a process that is ending. A child names its job only when
// its client has spoken.
func untitled(p local.Process) bool {
	if gauge.StatOf(p.ID).Forked {
		return false
	}
	title := Title(p)
	return title != "" && !strings.HasPrefix(title, "postgres: ")
}

// collectsLog is true of the logging collector, which outlives the postmaster and has no part in the data.
func collectsLog(p local.Process) bool {
	return strings.HasSuffix(strings.TrimRight(Title(p), " "), ": logger")
}

// Sleep is a process at one instant.
type Sleep struct {
	process  local.Process
	asleep   bool
	switches uint64 // how often it has left the processor
}

// SleepOf notes whether a process sleeps now. A signal would have woken it.
func SleepOf(p local.Process) Sleep {
	asleep := gauge.StatOf(p.ID).State == "S"
	status, err := proc.Read(p.ID, procfs.Proc.NewStatus) // afterwards, so that it counts a new sleep
	return Sleep{process: p, asleep: asleep && err == nil, switches: status.TotalCtxtSwitches()}
}

// Lasts reports whether the process has slept ever since.
func (s Sleep) Lasts() bool { return s.asleep && SleepOf(s.process) == s }

// Title is a process's command line with a space after each word, or "" if the process has ended.
// It may hold a secret.
func Title(p local.Process) string {
	words, _ := proc.Read(p.ID, procfs.Proc.CmdLine)
	return strings.Join(append(words, ""), " ")
}

// Command is the child of one of the server's processes, such as the shell of restore_command. It
// is zero where there is none.
func Command(parent int) local.Process {
	for _, id := range gauge.Processes() {
		if parent > 0 && gauge.StatOf(id).Parent == parent {
			return local.ProcessOf(id)
		}
	}
	return local.Process{}
}

// subscriptionWorker matches the titles of apply workers and of those that copy a table.
var subscriptionWorker = regexp.MustCompile(` logical replication [a-z ]*worker `)

// AppliesSubscription reports whether a process of the server is a subscription's worker.
func AppliesSubscription(p local.Process) bool { return subscriptionWorker.MatchString(Title(p)) }
