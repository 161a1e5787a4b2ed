package agent

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/internal/text/printable"
	"github.com/solevip/solevip/internal/text/spelling"
)

// commonOptions are read by the library that agents share.
var commonOptions = []string{checkLevel, "trace_ra", "trace_dir", "trace_file"}

// checkOptions never quotes a value, which may be a secret.
func (d Description) checkOptions(a service.Agent) (findings []service.Finding) {
	known := slices.Sorted(maps.Keys(d.parameters))
	var covered []string // a misspelt or deprecated option stands for them
	for _, name := range slices.Sorted(maps.Keys(a.Options)) {
		key := "options." + name
		switch p, listed := d.parameters[name]; {
		case strings.ContainsRune(a.Options[name], 0):
			findings = append(findings, refusal(key, "the option "+name+" contains a NUL character", "remove it"))
		case strings.HasPrefix(name, "CRM_meta_"):
			findings = append(findings, refusal(key, name+" is not an option", "write start_timeout, stop_timeout or interval beside agent"))
		case listed:
			findings = slices.Concat(findings, p.checkValue(a), p.checkDeprecation())
			covered = append(covered, p.successors()...)
		case slices.Contains(commonOptions, name):
		case slices.Contains(d.reads, name):
			findings = append(findings, service.Finding{Key: key, What: a.Type + " does not document the option " + name, Remedy: listOf(known)})
		default:
			remedy := listOf(known)
			if near, ok := spelling.Nearest(name, known); ok {
				remedy, covered = "did you mean "+near+"?", append(covered, near)
			}
			findings = append(findings, refusal(key, fmt.Sprintf("%s has no option %q", a.Type, name), remedy))
		}
	}
	for _, name := range known {
		if p := d.parameters[name]; p.needed() && a.Options[name] == "" && !slices.Contains(covered, name) {
			remedy := strings.TrimSuffix("add it to options: "+oneLine(p.Short), ": ")
			findings = append(findings, refusal("options."+name, a.Type+" needs the option "+name, remedy))
		}
	}
	return printable.Copy(findings)
}

func listOf(options []string) string {
	if len(options) == 0 {
		return "the agent has no options"
	}
	return "the agent's options are " + strings.Join(options, ", ")
}

// needed is false for a required option with a default, which the agent sets by itself.
func (p parameter) needed() bool {
	return (p.Required == "1" || p.Required == "true") && p.Content.Default == "" && !p.deprecated()
}

// deprecated also reads the description, because version 1.0 of the API has no element for it.
func (p parameter) deprecated() bool {
	return p.Deprecated != nil || strings.Contains(strings.ToLower(p.Short), "deprecated")
}

func (p parameter) successors() (names []string) {
	if p.Deprecated != nil {
		for _, by := range p.Deprecated.By {
			names = append(names, by.Name)
		}
	}
	return names
}

func (p parameter) checkDeprecation() []service.Finding {
	if !p.deprecated() {
		return nil
	}
	remedy := "see the agent's manual page"
	if names := p.successors(); len(names) > 0 {
		remedy = "use " + strings.Join(names, " or ")
	}
	return []service.Finding{{Key: "options." + p.Name, What: "the option " + p.Name + " is deprecated", Remedy: remedy}}
}

// valueTypes has only those words for true that ocf_is_true knows: it reads "Yes" as false.
var valueTypes = map[string]struct {
	form *regexp.Regexp
	want string
}{
	"integer": {regexp.MustCompile(`^[-+]?\d+$`), "a whole number"},
	"boolean": {regexp.MustCompile(`^(1|true|True|TRUE|yes|YES|on|ON|0|(?i:false|no|off))$`), "true or false"},
}

// checkValue trusts a type only as far as the rest of the meta-data confirms it. Some agents call a
// path a boolean, and others describe a third value for one.
func (p parameter) checkValue(a service.Agent) []service.Finding {
	value, preset := a.Options[p.Name], p.Content.Default
	choices := knownChoices(a, p.Name)
	for _, c := range p.Content.Choices {
		choices = append(choices, c.Value)
	}
	wrong := refusal("options."+p.Name, fmt.Sprintf("%s does not expect this value of %s", a.Type, p.Name), "")
	switch kind, typed := valueTypes[p.Content.Type]; {
	case value == "", slices.Contains(choices, value), strings.Contains(p.Long, `"`+value+`"`):
		return nil
	case len(choices) > 0:
		wrong.Remedy = "write one of " + strings.Join(choices, ", ")
	case !typed, kind.form.MatchString(value), preset != "" && !kind.form.MatchString(preset):
		return nil
	default:
		wrong.Refuses, wrong.Remedy = preset != "", "write "+kind.want
	}
	return []service.Finding{wrong}
}
