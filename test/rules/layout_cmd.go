package rules

// cmdArea covers the folder cmd.
var cmdArea = area{
	rows: map[string]row{
		"cmd/solevip": {
			may: []string{
				"cmd/solevip/internal/...", "api/...", "arbiter/...", "balance/...", "ipvs", "cert", "claim", "config", "daemon", "database/...", "doctor", "fence/...", "health", "hook", "internal/dbdriver", "internal/drift", "internal/hardware", "keepalived", "metrics", "notify/...", "proc", "raftnode", "signals", "vip", "vrrp/...", "watchdog", "internal/input", "internal/limit", "internal/printable", "internal/tasks",
			},
			why: "the product does not contain its tests",
		},
		"cmd/solevip-lab":               {may: []string{"test/bmc", "test/fleet", "test/guest", "test/lab", "test/nspawn"}, why: "the lab drives the built binary from outside, as a user does"},
		"cmd/solevip/internal/app":      {may: []string{"arbiter", "cmd/solevip/internal/hint", "config", "daemon", "internal/hardware"}, why: part},
		"cmd/solevip/internal/cli":      {may: []string{"cmd/solevip/internal/hint", "config"}, why: part},
		"cmd/solevip/internal/dbinit":   {may: []string{"api", "cmd/solevip/internal/hint", "database"}, why: part},
		"cmd/solevip/internal/examine":  {may: []string{"api", "arbiter", "arbiter/remote", "cmd/solevip/internal/app", "cmd/solevip/internal/cli", "cmd/solevip/internal/lineage", "cmd/solevip/internal/perm", "cmd/solevip/internal/reload", "cmd/solevip/internal/wire", "config", "daemon", "doctor", "fence", "internal/hardware", "internal/input", "raftnode", "vip", "vrrp", "vrrp/conn", "watchdog"}, why: part},
		"cmd/solevip/internal/hint":     {why: leaf},
		"cmd/solevip/internal/journal":  {why: leaf},
		"cmd/solevip/internal/keyrules": {may: []string{"config"}, why: part},
		"cmd/solevip/internal/lineage":  {may: []string{"arbiter", "arbiter/etcd", "config", "durable", "raftnode"}, why: part},
		"cmd/solevip/internal/outage":   {may: []string{"api", "config"}, why: part},
		"cmd/solevip/internal/perm":     {may: []string{"cmd/solevip/internal/app", "config", "proc"}, why: part},
		"cmd/solevip/internal/reload":   {may: []string{"api", "arbiter", "cmd/solevip/internal/app", "cmd/solevip/internal/hint", "cmd/solevip/internal/keyrules", "cmd/solevip/internal/perm", "config", "daemon", "hook", "proc"}, why: part},
		"cmd/solevip/internal/scaffold": {may: []string{"cert", "cmd/solevip/internal/app", "cmd/solevip/internal/cli", "cmd/solevip/internal/hint", "cmd/solevip/internal/perm", "cmd/solevip/internal/wire", "config"}, why: part},
		"cmd/solevip/internal/server":   {may: []string{"api", "arbiter", "cmd/solevip/internal/app", "cmd/solevip/internal/hint", "cmd/solevip/internal/journal", "cmd/solevip/internal/reload", "cmd/solevip/internal/wire", "config", "daemon", "internal/limit", "proc", "signals"}, why: part},
		"cmd/solevip/internal/wire":     {may: []string{"api", "api/page", "arbiter", "arbiter/etcd", "arbiter/remote", "balance", "balance/director", "cert", "claim", "cmd/solevip/internal/app", "cmd/solevip/internal/hint", "cmd/solevip/internal/keyrules", "cmd/solevip/internal/lineage", "cmd/solevip/internal/perm", "cmd/solevip/internal/reload", "config", "daemon", "database", "database/account", "database/transfer", "fence", "fence/agent", "fence/ipmi", "fence/redfish", "fence/script", "fence/webhook", "health", "hook", "internal/dbdriver", "internal/drift", "internal/input", "internal/limit", "ipvs", "metrics", "notify", "notify/courier", "notify/fifo", "notify/mail", "notify/script", "notify/webhook", "proc", "raftnode", "vip", "vrrp", "vrrp/conn", "watchdog"}, why: part},
	},
	modules: []foreign{
		{"github.com/spf13/cobra", []string{"cmd/solevip", "cmd/solevip/internal/cli", "cmd/solevip/internal/scaffold", "cmd/solevip-lab"}, "verbs and flags are the commands'"},
		{"golang.org/x/term", []string{"cmd/solevip", "cmd/solevip/internal/cli", "cmd/solevip/internal/scaffold"}, "the terminal is the command's"},
		{"github.com/coreos/go-systemd", []string{"cmd/solevip/internal/app", "cmd/solevip/internal/reload"}, "the service manager is the command's"},
	},
}
