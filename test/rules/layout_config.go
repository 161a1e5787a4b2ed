package rules

// configArea covers the folder config.
var configArea = area{
	rows: map[string]row{
		"config": {may: []string{"internal/dbkind", "internal/input", "internal/printable", "internal/shell"}, why: "it turns a file into values, and only cmd reads them"},
	},
	modules: []foreign{
		{"github.com/spf13/viper", []string{"config"}, "how the file is read stops at config"},
		{"github.com/go-viper/mapstructure", []string{"config"}, "how the file is read stops at config"},
		{"go.yaml.in/yaml", []string{"config"}, "how the file is read stops at config"},
	},
}
