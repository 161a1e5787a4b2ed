package rules

// daemonArea covers the folder daemon.
var daemonArea = area{
	rows: map[string]row{
		"daemon": {
			may: []string{"api", "arbiter", "claim", "database", "durable", "fence", "health", "hook", "notify", "proc", "vrrp", "internal/findings", "internal/lasterror", "internal/printable", "internal/private", "internal/proof", "internal/substance", "internal/tasks", "internal/verdict"},
			why: "it performs actions and decides nothing; adapters are handed to it by cmd, which alone knows the file",
		},
	},
	modules: []foreign{
		{"golang.org/x/sys/unix", []string{"daemon"}, "system calls are the adapters', and the clock is daemon's"},
	},
}
