package rules

// serviceArea covers the folder internal/service.
var serviceArea = area{
	rows: map[string]row{
		"internal/service":       {why: "the file, the daemon and the items share its words, so it knows none of them"},
		"internal/service/agent": {may: []string{"internal/input", "internal/mask", "internal/printable", "internal/service", "internal/spelling", "proc"}, why: adapter},
	},
}
