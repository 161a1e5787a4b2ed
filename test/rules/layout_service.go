package rules

// serviceArea covers the folder internal/service.
var serviceArea = area{
	rows: map[string]row{
		"internal/service": {why: "the file, the daemon and the items share its words, so it knows none of them"},
		"daemon/service/agent": {
			may: []string{
				"internal/host/input", "internal/text/mask", "internal/text/printable", "internal/service",
				"internal/text/spelling", "proc",
			},
			why: adapter,
		},
		"daemon/service/mount": {
			may: []string{
				"internal/text/printable", "internal/service", "internal/host/sleep", "internal/host/thread",
				"proc",
			},
			why: adapter,
		},
		"daemon/service/unit": {
			may: []string{
				"durable", "internal/text/printable", "internal/service", "internal/host/systemctl",
				"internal/host/sleep",
			},
			why: adapter,
		},
		"internal/host/systemctl": {may: []string{"proc"}, why: "databases and services share it, so it knows neither"},
	},
	modules: []foreign{
		{
			"github.com/moby/sys/mountinfo",
			[]string{"daemon/service/agent", "daemon/service/mount"},
			"the library's types stop at its adapter",
		},
		{"github.com/coreos/go-systemd", []string{"daemon/service/mount"}, "it names the mount unit of a path"},
		{"golang.org/x/sys/unix", []string{"daemon/service/mount"}, "system calls are the adapters'"},
	},
}
