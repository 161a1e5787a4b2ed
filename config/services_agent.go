package config

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
)

// ResourceAgent is an instance of an OCF resource agent. The agent's meta-data define its options.
type ResourceAgent struct {
	Name     string `mapstructure:"name" required:"true" hint:"write the agent's name, such as LVM-activate"`
	Provider string `mapstructure:"provider" computed:"heartbeat"`
	ID       string `mapstructure:"id" computed:"GROUP-NAME" plain:"true"`
	// Options may be secret, so no message repeats a value.
	Options map[string]string `mapstructure:"options" entry:"OPTION" verbatim:"true" hint:"write options: {vgname: san}, with one text for each option"`
}

// ocfName matches the names of agents, providers, instances and options. They become parts of
// paths and of variables' names, and many agents use them without quotes.
var ocfName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$`)

func validateResourceAgent(rep *report.Report, group string, a *ResourceAgent, path string) {
	const letters = "use letters, digits, dots, hyphens and underscores, at most 128"
	if provider, name, long := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(a.Name, "ocf::"), "ocf:"), ":"); long && name != "" && !hasResourceClass(provider+":") {
		if a.Provider != "" && a.Provider != provider {
			rep.Error(path+".provider", "the agent's name has another provider", "keep one of them")
		}
		a.Provider, a.Name = provider, name
	}
	switch {
	case a.Name == "" || ocfName.MatchString(a.Name):
	case hasResourceClass(a.Name) && !strings.HasPrefix(a.Name, "ocf:"):
		rep.Error(path+".name", "is not an OCF agent", "write "+itemMeant(a.Name))
	default:
		rep.Error(path+".name", "is not the name of an agent", "write NAME or ocf:PROVIDER:NAME for /usr/lib/ocf/resource.d/PROVIDER/NAME, and its parameters under options")
	}
	if a.Provider = cmp.Or(a.Provider, "heartbeat"); !ocfName.MatchString(a.Provider) {
		rep.Error(path+".provider", "is not the name of a provider", "write the name of a directory in /usr/lib/ocf/resource.d")
	}
	if a.ID != "" && !ocfName.MatchString(a.ID) {
		rep.Error(path+".id", "is not a name", letters)
	}
	a.ID = cmp.Or(a.ID, group+"-"+a.Name)
	for _, option := range slices.Sorted(maps.Keys(a.Options)) {
		if name, prefixed := strings.CutPrefix(option, "OCF_RESKEY_"); prefixed {
			rep.Error(path+".options."+option, "solevip adds OCF_RESKEY_ itself", "write "+name)
		} else if !ocfName.MatchString(option) {
			rep.Error(path+".options."+option, "is not the name of an option", letters)
		}
	}
}

// secretValue matches a password inside mount options, a command line or a URL.
var secretValue = regexp.MustCompile(`(?i)\b(pass|passwd|password|secret|token)=|://[^/:\s]*:[^/\s]+@`)

// SecretOptions returns the keys of the resource agents' options that seem to carry a secret.
func SecretOptions(c Config) (keys []string) {
	for _, g := range c.Groups {
		for i, s := range g.Services {
			if s.Agent == nil {
				continue
			}
			for _, name := range slices.Sorted(maps.Keys(s.Agent.Options)) {
				value := s.Agent.Options[name]
				if value != "" && (secretOption.MatchString(name) || secretVariable.MatchString(name) || secretValue.MatchString(value)) {
					keys = append(keys, fmt.Sprintf("groups.%s.services[%d].agent.options.%s", g.Name, i, name))
				}
			}
		}
	}
	return keys
}
