package rules

// daemonArea covers the folder daemon.
var daemonArea = area{
	rows: map[string]row{
		"daemon": {
			may: []string{"api", "arbiter", "claim", "daemon/internal/...", "database", "fence", "health", "hook", "internal/findings", "internal/lasterror", "internal/printable", "internal/private", "internal/proof", "internal/substance", "internal/tasks", "internal/verdict", "notify", "proc", "vrrp"},
			why: "it performs actions and decides nothing; adapters are handed to it by cmd, which alone knows the file",
		},
		"daemon/internal/confdiff": {
			may: []string{"api", "arbiter"},
			why: "it compares keys and values, and never reads the file",
		},
		"daemon/internal/host": {why: leaf},
		"daemon/internal/identity": {
			may: []string{"arbiter", "daemon/internal/rundir", "durable"},
			why: "it reads the state and run directories before a daemon exists",
		},
		"daemon/internal/kernelq": {
			may: []string{"claim"},
			why: "it orders and batches calls, and is handed the kernel",
		},
		"daemon/internal/mailbox": {why: leaf},
		"daemon/internal/neighbour": {
			may: []string{"claim", "daemon/internal/sysclock"},
			why: "it times announcements and probes, and is handed the kernel",
		},
		"daemon/internal/rundir": {
			may: []string{"api", "arbiter", "daemon/internal/mailbox", "hook", "notify"},
			why: "it stores what it is given, and knows no state machine",
		},
		"daemon/internal/sysclock": {why: leaf},
		"daemon/internal/timerheap": {
			may: []string{"daemon/internal/sysclock"},
			why: "it only orders times",
		},
	},
	modules: []foreign{
		{"golang.org/x/sys/unix", []string{"daemon/internal/host", "daemon/internal/identity", "daemon/internal/rundir", "daemon/internal/sysclock"}, "system calls are the adapters', and the clock is daemon's"},
	},
}
