package rules

// daemonArea covers the folder daemon.
var daemonArea = area{
	rows: map[string]row{
		"daemon": {
			may: []string{
				"api", "arbiter", "claim", "daemon/internal/...", "database", "fence", "health", "hook",
				"daemon/internal/lasterror", "database/proof", "internal/service",
				"daemon/internal/substance", "notify", "proc", "vrrp", "internal/host/sleep",
			},
			why: "it performs actions and decides nothing; adapters are handed to it by cmd, which " +
				"alone knows the file",
		},
		"daemon/internal/alert": {
			may: []string{
				"api", "arbiter", "claim", "daemon/internal/rundir", "daemon/internal/snapshot",
				"daemon/internal/status", "database", "api/verdict", "notify",
			},
			why: "it reports changes of the status, and no rule reads it",
		},
		"daemon/internal/announce": {
			may: []string{"daemon/internal/sysclock"},
			why: "it times announcements, and sends nothing",
		},
		"daemon/internal/confdiff": {
			may: []string{"api", "arbiter"},
			why: "it compares keys and values, and never reads the file",
		},
		"daemon/internal/conflict": {
			may: []string{"claim", "internal/host/sleep"},
			why: "it batches probes, and is handed the kernel",
		},
		"daemon/internal/failback": {
			may: []string{"arbiter", "daemon/internal/snapshot"},
			why: "it decides from snapshots, and requests no move itself",
		},
		"daemon/internal/feeder": {
			may: []string{"claim", "daemon/internal/mailbox", "daemon/internal/sysclock"},
			why: "it performs what the watchdog's state machine decides",
		},
		"daemon/internal/fencer": {
			may: []string{
				"api", "arbiter", "claim", "daemon/internal/ledger", "daemon/internal/mailbox",
				"daemon/internal/snapshot", "daemon/internal/sysclock", "fence", "internal/host/sleep",
			},
			why: "it works the fence devices, and asks others whether it may",
		},
		"daemon/internal/fitness": {
			may: []string{
				"arbiter", "daemon/internal/snapshot", "health", "database/proof",
				"api/verdict", "vrrp",
			},
			why: "it computes from a snapshot, and has no effects",
		},
		"daemon/internal/grouplog": {
			may: []string{
				"arbiter", "claim", "daemon/internal/history", "daemon/internal/snapshot",
				"daemon/internal/status",
			},
			why: "it logs for people, and no rule reads it",
		},
		"daemon/internal/history": {
			may: []string{
				"api", "arbiter", "claim", "daemon/internal/snapshot", "daemon/internal/findings",
				"daemon/internal/lasterror", "internal/service", "api/verdict",
			},
			why: "it records for people, and no rule reads it",
		},
		"daemon/internal/host": {why: leaf},
		"daemon/internal/identity": {
			may: []string{"arbiter", "daemon/internal/rundir", "durable", "internal/host/room"},
			why: "it reads the state and run directories before a daemon exists",
		},
		"daemon/internal/kernelq": {
			may: []string{"claim"},
			why: "it orders and batches calls, and is handed the kernel",
		},
		"daemon/internal/ledger": {
			may: []string{
				"api", "arbiter", "claim", "daemon/internal/snapshot", "internal/text/printable",
				"internal/host/sleep",
			},
			why: "it talks to the ledger and remembers its answers, and knows no group",
		},
		"daemon/internal/mailbox": {why: leaf},
		"daemon/internal/operator": {
			may: []string{
				"api", "arbiter", "claim", "daemon/internal/confdiff", "daemon/internal/failback",
				"daemon/internal/fencer", "daemon/internal/fitness", "daemon/internal/history",
				"daemon/internal/ledger", "daemon/internal/mailbox", "daemon/internal/rundir",
				"daemon/internal/snapshot", "daemon/internal/status", "database", "fence", "internal/private",
				"database/proof", "internal/service", "api/verdict", "internal/host/sleep",
				"api/drain",
			},
			why: "it sees the loop's state only as snapshots",
		},
		"daemon/internal/runner": {
			may: []string{
				"arbiter", "daemon/internal/rundir", "daemon/internal/sysclock", "hook", "internal/service",
				"proc", "internal/host/sleep",
			},
			why: "it keeps a list's order, and knows no kind of item",
		},
		"daemon/internal/rundir": {
			may: []string{"internal/service", "api", "arbiter", "daemon/internal/mailbox", "hook", "notify"},
			why: "it stores what it is given, and knows no state machine",
		},
		"daemon/internal/snapshot": {
			may: []string{
				"api", "arbiter", "claim", "database", "fence", "health", "daemon/internal/lasterror",
				"database/proof", "internal/service", "api/verdict", "vrrp",
			},
			why: "it is plain values, and must not reach anything that the loop changes",
		},
		"daemon/internal/snapshot/snapshottest": {
			may: []string{"arbiter", "claim", "daemon/internal/snapshot"},
			why: "it builds snapshots for tests",
		},
		"daemon/internal/status": {
			may: []string{
				"api", "arbiter", "claim", "daemon/internal/confdiff", "daemon/internal/failback",
				"daemon/internal/fitness", "daemon/internal/snapshot", "database", "fence",
				"daemon/internal/findings", "daemon/internal/lasterror", "database/proof",
				"internal/service", "api/tasks", "api/verdict", "vrrp",
			},
			why: "it computes from a snapshot, and has no effects",
		},
		"daemon/internal/sysclock": {why: leaf},
		"daemon/internal/timerheap": {
			may: []string{"daemon/internal/sysclock"},
			why: "it only orders times",
		},
	},
	modules: []foreign{
		{
			"golang.org/x/sys/unix",
			[]string{
				"daemon/internal/host", "daemon/internal/identity", "daemon/internal/rundir",
				"daemon/internal/sysclock",
			},
			"system calls are the adapters', and the clock is daemon's",
		},
	},
}
