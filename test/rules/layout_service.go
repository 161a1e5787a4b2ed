package rules

// serviceArea covers the folder internal/service.
var serviceArea = area{
	rows: map[string]row{
		"internal/service": {why: "the file, the daemon and the items share its words, so it knows none of them"},
		"internal/service/agent": {
			may: []string{
				"internal/host/input", "internal/text/mask", "internal/text/printable", "internal/service",
				"internal/text/spelling", "proc",
			},
			why: adapter,
		},
		"internal/service/mount": {
			may: []string{
				"internal/text/printable", "internal/service", "internal/host/sleep", "internal/host/thread",
				"proc",
			},
			why: adapter,
		},
		"internal/service/unit": {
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
			[]string{"internal/service/agent", "internal/service/mount"},
			"the library's types stop at its adapter",
		},
		{"github.com/coreos/go-systemd", []string{"internal/service/mount"}, "it names the mount unit of a path"},
		{"golang.org/x/sys/unix", []string{"internal/service/mount"}, "system calls are the adapters'"},
	},
}
