package rules

// configArea covers the folder config.
var configArea = area{
	rows: map[string]row{
		"config": {
			may: []string{
				"config/internal/...", "internal/dbkind", "internal/host/input", "internal/text/printable",
				"internal/service", "internal/network/webtemplate",
			},
			why: "it turns a file into values, and only cmd reads them",
		},

		"config/internal/report": {
			may: []string{"internal/text/printable"},
			why: "it collects problems, and judges no value",
		},
		"config/internal/textlint": {
			may: []string{"config/internal/report"},
			why: "it finds stray characters, and parses no YAML",
		},
		"config/internal/schema": {
			may: []string{"config/internal/report", "config/internal/textlint", "internal/text/spelling"},
			why: "it decodes by tags, and knows no key",
		},
		"config/internal/validate": {
			may: []string{"config/internal/report"},
			why: "it judges single values, and knows no section",
		},
		"config/internal/files": {
			may: []string{"config/internal/report", "config/internal/textlint", "internal/host/input"},
			why: "it reads the files that it is given, and knows no section",
		},
		"config/internal/program": {
			may: []string{
				"config/internal/files", "config/internal/report", "internal/host/input",
				"config/internal/shell",
			},
			why: "it inspects programs, and runs none",
		},
	},
	modules: []foreign{
		{"github.com/spf13/viper", []string{"config/internal/schema"}, "how the file is read stops at config"},
		{
			"github.com/go-viper/mapstructure",
			[]string{"config/internal/schema"},
			"how the file is read stops at config",
		},
		{"go.yaml.in/yaml", []string{"config/internal/schema"}, "how the file is read stops at config"},
	},
}
