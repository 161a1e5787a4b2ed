package rules

const (
	parts   = "cmd/solevip/internal/"
	section = "it translates one section of the file, and knows neither the verbs nor the order of the start"
)

// cmdArea covers the folder cmd.
var cmdArea = area{
	rows: map[string]row{
		"cmd/internal/flaghelp": {why: "it only formats the help of both commands"},
		"cmd/solevip": {
			may: []string{
				"cmd/internal/flaghelp",
				"cmd/solevip/internal/...", "api/...", "arbiter/...", "balance/...", "ipvs", "cert", "claim",
				"config", "daemon", "database/...", "doctor", "fence/...", "health", "hook",
				"database/dbdriver", "internal/dbkind", "database/locate",
				"api/dbstatus", "database/drift", "database/logincheck",
				"internal/host/hardware", "keepalived", "metrics", "notify/...", "proc", "raftnode",
				"signals", "vip", "vrrp/...", "watchdog", "internal/host/input", "internal/network/limit",
				"api/outage", "internal/text/printable", "api/tasks", "vip/saved",
			},
			why: "the product does not contain its tests",
		},
		"cmd/solevip-lab": {
			may: []string{
				"cmd/internal/flaghelp",
				"test/kit/bmc", "test/kit/demo", "test/kit/fleet", "test/kit/guest", "test/kit/lab",
				"test/kit/nspawn", "test/kit/sandbox",
			},
			why: "the lab drives the built binary from outside, as a user does",
		},
		parts + "app": {
			may: []string{
				"arbiter", parts + "hint", "config", "daemon", "internal/host/systemctl",
				"internal/host/hardware",
			},
			why: part,
		},
		parts + "cli": {may: []string{parts + "hint", "config"}, why: part},
		parts + "dbinit": {
			may: []string{
				"api", parts + "hint", "database", "internal/dbkind", "api/dbstatus",
				"internal/text/printable",
			},
			why: part,
		},
		parts + "dbloss": {
			may: []string{
				"api", "arbiter", parts + "dbinit", "database", "database/local", "api/dbstatus",
				"internal/text/printable", "database/proof",
			},
			why: part,
		},
		parts + "dbprobe": {
			may: []string{parts + "hint", "internal/host/input", "internal/text/mask", "internal/text/printable"},
			why: part,
		},
		parts + "autottl": {
			may: []string{"arbiter", "claim", parts + "lineage", "config", "durable"},
			why: part,
		},
		parts + "drainer": {
			may: []string{"api", parts + "hint", "internal/host/sleep", "internal/host/systemctl"},
			why: part,
		},
		parts + "examine": {
			may: []string{
				"internal/host/autoupdate", "internal/host/systemctl", "internal/dbkind",
				"database/logincheck", "api", "arbiter", "arbiter/remote", parts + "app", parts + "cli",
				parts + "lineage", parts + "perm", parts + "reload", parts + "wire", parts + "wire/certs",
				parts + "wire/checks", parts + "wire/databases", parts + "wire/fencing",
				parts + "wire/ledgers", parts + "wire/network", parts + "wire/startup", "config", "daemon",
				"doctor", "fence", "internal/host/hardware", "internal/host/input", "raftnode", "vip", "vrrp",
				"vrrp/conn", "watchdog", parts + "wire/failsafe",
				parts + "autottl",
			},
			why: part,
		},
		parts + "hint":     {why: leaf},
		parts + "journal":  {why: leaf},
		parts + "keyrules": {may: []string{"config"}, why: part},
		parts + "lineage":  {may: []string{"arbiter", "arbiter/etcd", "config", "durable", "raftnode"}, why: part},
		parts + "perm":     {may: []string{parts + "app", "config", "proc"}, why: part},
		parts + "reload": {
			may: []string{
				"api", "arbiter", parts + "app", parts + "hint", parts + "keyrules", parts + "perm", "config",
				"daemon", "hook", "internal/service", "proc",
				parts + "autottl",
			},
			why: part,
		},
		parts + "scaffold": {
			may: []string{
				"cert", parts + "app", parts + "cli", parts + "hint", parts + "perm", parts + "wire/certs",
				parts + "wire/fencing", "config", "doctor", "fence/agent", "internal/dbkind",
				"internal/host/input", "internal/text/printable", "keepalived",
			},
			why: part,
		},
		parts + "readers": {may: []string{"internal/host/sockdiag"}, why: "it knows users, and not the status"},
		parts + "server": {
			may: []string{
				"api", "arbiter", parts + "app", parts + "hint", parts + "journal", parts + "reload",
				parts + "wire", parts + "wire/fencing", parts + "wire/services", parts + "wire/startup",
				"config", "daemon", "internal/network/limit", "proc", "signals", parts + "readers",
				parts + "autottl",
			},
			why: part,
		},
		parts + "solevip-simnet": {
			may: []string{parts + "server", "daemon", "signals", "test/kit/simnet"},
			why: "it is the real daemon but for its network",
		},
		parts + "unfiltered": {may: []string{"durable", "internal/host/sleep", "vip"}, why: part},
		parts + "wire": {
			may: []string{
				"api/page", "arbiter", "cert", "claim", parts + "app", parts + "keyrules", parts + "perm",
				parts + "wire/balancing", parts + "wire/certs", parts + "wire/checks", parts + "wire/clients",
				parts + "wire/databases", parts + "wire/fencing", parts + "wire/ledgers",
				parts + "wire/network", parts + "wire/notifiers", parts + "wire/recheck",
				parts + "wire/services", parts + "wire/startup", "config", "daemon", "hook",
				"internal/network/limit", "metrics", "proc", "watchdog", parts + "wire/failsafe", parts + "readers",
			},
			why: part,
		},
		parts + "wire/balancing": {
			may: []string{
				"balance", "daemon/balance/director", "claim", parts + "hint", parts + "wire/checks",
				parts + "wire/network", parts + "wire/startup", "config", "daemon", "ipvs", "notify", "proc",
			},
			why: section,
		},
		parts + "wire/certs": {
			may: []string{"api", "arbiter/etcd", "cert", parts + "wire/startup", "config", "internal/host/input"},
			why: section,
		},
		parts + "wire/checks": {
			may: []string{
				"api", "balance", "daemon/balance/director", parts + "wire/certs", parts + "wire/startup", "config",
				"daemon", "health", "metrics",
			},
			why: section,
		},
		parts + "wire/clients": {
			may: []string{
				parts + "wire/certs", parts + "wire/failsafe", parts + "wire/startup", "config",
				"vip/clientlist", "arbiter/promise", "vip",
			},
			why: section,
		},
		parts + "wire/listening": {
			may: []string{
				parts + "app", "config", "database", "durable", "vip", "database/exposure", "database/locate",
				"internal/host/portfilter", "internal/host/sleep", "internal/host/systemctl",
			},
			why: "it applies one policy for the commands and the daemon, and knows no kind of server",
		},
		parts + "wire/databases": {
			may: []string{
				parts + "wire/listening",
				"database/logincheck", "database/locate", "durable", "cmd/solevip/internal/app",
				parts + "wire/certs", parts + "wire/startup", "config", "daemon", "database",
				"database/account", "database/transfer", "database/dbdriver", "internal/dbkind",
				"database/drift", "internal/host/sleep", "vip", "database/keycopy",
			},
			why: section,
		},
		parts + "wire/failsafe": {
			may: []string{
				"api", "arbiter", "arbiter/wire", "cert", "claim", parts + "wire/certs",
				parts + "wire/startup", "config", "daemon", "arbiter/promise", "raftnode",
				parts + "app",
			},
			why: section,
		},
		parts + "wire/fencing": {
			may: []string{
				"arbiter", parts + "wire/certs", parts + "wire/startup", "config", "fence", "fence/agent",
				"fence/ipmi", "fence/redfish", "fence/script", "fence/webhook", "health",
			},
			why: section,
		},
		parts + "wire/ledgers": {
			may: []string{
				"internal/host/room", "api", "arbiter", "arbiter/etcd", "arbiter/remote", parts + "app",
				parts + "hint", parts + "lineage", parts + "reload", parts + "wire/certs",
				parts + "wire/network", parts + "wire/startup", "config", "daemon", "raftnode",
			},
			why: section,
		},
		parts + "wire/network": {
			may: []string{
				"api", "arbiter", "claim", parts + "hint", parts + "wire/startup", "config", "daemon",
				"metrics", "vip", "vrrp", "vrrp/conn", parts + "lineage", parts + "reload", parts + "unfiltered",
			},
			why: section,
		},
		parts + "wire/notifiers": {
			may: []string{
				parts + "app", parts + "wire/certs", parts + "wire/startup", "config", "daemon", "notify",
				"daemon/notify/courier", "daemon/notify/fifo", "daemon/notify/mail", "daemon/notify/script", "daemon/notify/webhook", "proc",
			},
			why: section,
		},
		parts + "wire/recheck": {
			may: []string{
				"api", parts + "wire/network", parts + "wire/startup", "config", "daemon",
				"internal/host/sleep", "vip",
			},
			why: part,
		},
		parts + "wire/services": {
			may: []string{parts + "wire/startup", "durable", "internal/service/...", "proc"},
			why: section,
		},
		parts + "wire/startup": {
			may: []string{"api", parts + "app", parts + "reload", "config", "daemon", "internal/host/sleep", "proc"},
			why: part,
		},
		parts + "wire/startup/startuptest": {
			may: []string{parts + "app", parts + "reload", parts + "wire/startup", "config", "daemon"},
			why: part,
		},
	},
	modules: []foreign{
		{
			"github.com/go-sql-driver/mysql",
			[]string{parts + "dbprobe"},
			"a database's protocol stops at its probe and its adapter",
		},
		{
			"github.com/jackc/pgx",
			[]string{parts + "dbprobe"},
			"a database's protocol stops at its probe and its adapter",
		},
		{
			"golang.org/x/sys/unix",
			[]string{parts + "dbprobe"},
			"system calls are the adapters', and the clock is daemon's",
		},
		{
			"github.com/spf13/cobra",
			[]string{"cmd/solevip", parts + "cli", parts + "scaffold", "cmd/solevip-lab", "cmd/internal/flaghelp"},
			"verbs and flags are the commands'",
		},
		{
			"github.com/spf13/pflag", []string{parts + "scaffold", "cmd/internal/flaghelp"},
			"import shares the flags of init, and the help lists them",
		},
		{"golang.org/x/term", []string{"cmd/solevip", "cmd/solevip/internal/cli"}, "the terminal is the command's"},
		{
			"github.com/coreos/go-systemd",
			[]string{"cmd/solevip/internal/app", "cmd/solevip/internal/reload", "daemon/service/unit"},
			"the service manager is the command's, and that of the item that runs units",
		},
	},
}
