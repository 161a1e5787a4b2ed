package problem

import (
	"maps"
	"time"
)

// Row says how the problems of one code are judged. The files table_*.go have a row for each code.
type Row struct {
	Severity Severity
	// Until is the fresh fact that ends the problem.
	Until Fact
	// Grace is how long the problem goes unreported, if ordinary work may have caused it.
	Grace Grace
	// Scope says which reports are about the same cause.
	Scope Scope
	// Supersedes lists the codes that only follow from this one on the same node, and are not shown
	// beside it. SupersedesAll does the same for every node.
	Supersedes, SupersedesAll []Code
	// RefusesSwitchover says that a node with this problem would serve nobody.
	RefusesSwitchover bool
}

// Row returns the code's row. An unknown code, as from a newer release, is judged like [Other].
func (c Code) Row() Row {
	if row, known := table[c]; known {
		return row
	}
	return table[Other]
}

var parts = []map[Code]Row{clusterRows, nodeRows, ledgerRows, databaseRows, commandRows, fenceRows, stateRows}

var table = func() map[Code]Row {
	all := map[Code]Row{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	return all
}()

// Severity is how much a problem matters. A higher one is worse.
type Severity int

// The severities.
const (
	// Normal is a state that needs no attention.
	Normal Severity = iota + 1
	// Advice is a step of the set-up that is still to do.
	Advice
	// Warning is a fault that doesn't affect clients or a failover yet.
	Warning
	// Degraded means that some clients are refused or delayed, and nothing is lost.
	Degraded
	// NoFailover means that a failover may not work. The verdict finds that out from its own facts.
	NoFailover
	// BarsTakeover means that the reporting node can't do its part. If the problem is about that node,
	// the verdict no longer counts on it for the problem's group, or for any group if it names none.
	BarsTakeover
	// Outage means that clients get no service.
	Outage
)

// Fact is a kind of proof that a problem has ended.
type Fact int

// The facts. The daemon gathers these by itself.
const (
	// Renewal is a lease renewal of the node, or its registration.
	Renewal Fact = iota + 1
	// Answer is a successful request to the voter, endpoint or member.
	Answer
	// LedgerChange is a newer record that no longer has the condition.
	LedgerChange
	// ServerCheck is a check of the node's own database server.
	ServerCheck
	// ServerReports are current reports of the primary and the replica.
	ServerReports
	// DeviceCheck is a successful check of the fence device or watchdog.
	DeviceCheck
	// HealthCheck is the next result of a health check, or of a service's status check.
	HealthCheck
	// HostCheck is the daemon's next check of a file, disk, process, port or route.
	HostCheck
	// Packets are the adverts or ARP answers that arrive, or no longer do.
	Packets
	// Quiet is a time, mostly [QuietTime], in which an event has not recurred.
	Quiet
	// Retry is the success of an attempt that solevip keeps repeating.
	Retry
)

// These facts need a person.
const (
	// Start is a successful start of the group on that node, or a reload. Nothing else can show that
	// a hook or a service works again. A database's failed promotion also ends by [ServerReports].
	Start Fact = iota + Retry + 1
	// Reload is a reload or restart of the daemon.
	Reload
	// Order is an operator's command, which the remedy names.
	Order
	// Rerun is the next run of the command that found the problem. No daemon keeps it.
	Rerun
)

// NeedsPerson reports whether the fact comes about only when somebody acts.
func (f Fact) NeedsPerson() bool { return f > Retry }

// QuietTime is how long the status shows an event that leaves no state to check.
const QuietTime = 5 * time.Minute

// Scope says what two reports with the same code must have in common to be one problem.
type Scope int

// The scopes.
const (
	PerText        Scope = iota // the device, the words and the command
	PerNodeAndText              // the command only shows a group's status
	PerDevice                   // and its node
	PerNode
	PerCluster
)

// Grace is how long a problem may last before it is reported. See [Excuse].
type Grace struct {
	// Routine counts only the time in which no work explains the problem.
	Routine time.Duration
	// Longest is counted from the problem's start, whatever explains it. If it is 0, Routine applies.
	Longest time.Duration
}

// The graces of databases.
var (
	// restart covers a server's start, and a commit's wait for a standby that has gone.
	restart = Grace{Routine: 10 * time.Second}
	// slowStart also covers the start of a large server after a planned stop.
	slowStart = Grace{Routine: restart.Routine, Longest: time.Minute}
	// promotion also covers the replay of what the standby has received.
	promotion = Grace{Routine: restart.Routine, Longest: 20 * time.Second}
	// busy covers the checks that a running primary misses under load.
	busy = Grace{Routine: 2 * time.Second}
	// rejoin covers a replica's start, its first contact with the primary, and becoming the standby.
	rejoin = Grace{Routine: 20 * time.Second}
	// backlog also covers a replica that a query holds up, or that replays before it connects.
	backlog = Grace{Routine: rejoin.Routine, Longest: 10 * time.Minute}
)

// NotifyAfter is how long a verdict of this severity must last before people are notified. Its
// cause has used up its own grace by then.
func (s Severity) NotifyAfter() Grace {
	if s == NoFailover { // a daemon is restarted sooner, and a replica has caught up
		return Grace{Routine: 30 * time.Second, Longest: 2 * time.Minute}
	}
	return Grace{Routine: 10 * time.Second, Longest: 2 * time.Minute}
}

// These replace [Severity.NotifyAfter] in three situations.
const (
	// NotifyOtherCause is for a verdict that people know of, if only its cause is new.
	NotifyOtherCause = time.Minute
	// NotifyLocked is for a holder that can't be fenced because it is locked, as in every nightly backup.
	NotifyLocked = time.Hour
	// NotifyAtStart is the time that a group has to become ready after the daemon's start.
	NotifyAtStart = 45 * time.Second
)
