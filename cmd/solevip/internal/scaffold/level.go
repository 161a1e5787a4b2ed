package scaffold

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
)

// level is one fencing level. It has one device of its kind for each member, or one for each of the
// member's power supplies.
type level struct {
	kind
	suffix  string                         // makes the names of its files unique
	flags   map[string][]string            // what the command line says, by flag
	typed   map[string]string              // what the user answered, by flag
	values  map[string]map[string][]string // by flag and member
	secrets map[string][]byte              // what the user typed unseen, by the device's stem
	devices []*device
}

func (l *level) answer(flag string) string {
	return cmp.Or(l.typed[flag], strings.Join(l.flags[flag], ","))
}

// byQuestions reports whether the optional settings are asked, too.
func (l *level) byQuestions() bool { return l.flags[l.name] == nil }

func (l *level) usesSystemCAs() bool {
	https := l.name == "redfish" || strings.Contains(strings.ToLower(l.answer("webhook")+l.answer("webhook-status")), "https:")
	return https && l.answer(l.name+"-fingerprint")+l.answer(l.name+"-ca") == ""
}

// covers reports whether the level has a device for a member.
func (l *level) covers(member string) bool {
	values := l.values[l.name][member]
	return len(values) != 1 || !strings.EqualFold(values[0], none)
}

// collect parses the level's flags, and asks for the rest. A second call suggests the earlier answers.
func (l *level) collect(c *cobra.Command, s *setup) error {
	earlier := l.typed
	l.typed, l.values = map[string]string{}, map[string]map[string][]string{}
	// The user name comes last: people type the password next, and any other question would show it.
	settings := l.settings
	if i := slices.IndexFunc(settings, func(st setting) bool { return st.flag == l.name+"-user" }); i >= 0 {
		settings = slices.Concat(settings[:i], settings[i+1:], settings[i:i+1])
	}
	for _, st := range settings {
		if given := l.flags[st.flag]; given != nil {
			if err := l.parseFlag(st, given, s.Members); err != nil {
				return cli.UsageError(fmt.Errorf("--%s: %w", st.flag, err))
			}
			continue
		}
		if st.form.isSecret() || !st.required && !(l.byQuestions() && st.offered != nil && st.offered(l)) {
			continue
		}
		q := question{flag: st.flag, text: st.text, suggested: earlier[st.flag], parse: func(text string) error {
			if !st.required && strings.EqualFold(text, none) {
				text = ""
			}
			l.typed[st.flag] = text
			return l.parse(st, text, s.Members)
		}}
		if !st.required {
			q.suggested = cmp.Or(q.suggested, none)
		}
		if err := q.ask(c); err != nil {
			return err
		}
	}
	return nil
}

// parseFlag adds up the values of a repeated flag where that has one meaning.
func (l *level) parseFlag(st setting, given []string, members []host) error {
	forAll := len(slices.DeleteFunc(slices.Clone(given), func(text string) bool { return namesMember(text, members) }))
	switch {
	case len(given) == 1 || forAll == 0 || forAll == len(given) && st.form.isList():
	case st.flag == "ipmi-password-file": // scripts rely on the last one counting
		given = given[len(given)-1:]
	default:
		return errors.New("is given twice: write HOSTNAME=VALUE for each member, or --next-level before another level")
	}
	return l.parse(st, strings.Join(given, ","), members)
}

func (l *level) parse(st setting, answer string, members []host) (err error) {
	if l.values[st.flag], err = valuesByMember(answer, st.form, members); err != nil {
		return err
	}
	for _, m := range members {
		switch values := l.values[st.flag][m.Name]; {
		case !l.covers(m.Name) || answer == "" && (!st.required || st.form.isSecret()):
		case st.form != formBMC && len(values) == 0:
			return fmt.Errorf("the value for %s is missing", m.Name)
		case st.form != formBMC:
		case len(values) == 0:
			return fmt.Errorf("the BMC of %s is missing", m.Name)
		case len(values) > 1 || !namesMember(answer, members):
			return errors.New("name one BMC for each member, such as db1=10.1.0.5,db2=10.1.0.6")
		case !isAddress(values[0]):
			return fmt.Errorf("%q is not an IP address, with or without a port", values[0])
		}
	}
	return nil
}

// build makes the devices: it reads their files, and asks for the secrets that have none.
func (l *level) build(c *cobra.Command, s *setup) error {
	l.devices = nil
	for _, m := range s.Members {
		count := 0
		for _, values := range l.values {
			count = max(count, len(values[m.Name]))
		}
		for i := 0; i < count && l.covers(m.Name); i++ {
			d, title := &device{target: m.Name, stem: m.Name + l.suffix}, m.Name
			if count > 1 {
				d.stem, title = fmt.Sprintf("%s-%d", d.stem, i+1), fmt.Sprintf("%s (outlet %d)", title, i+1)
			}
			for _, st := range l.settings {
				switch values := l.values[st.flag][m.Name]; len(values) {
				case 0:
					if err := l.askSecret(c, s.terminal, st, d, title); err != nil {
						return unanswered(c, st.flag)
					}
				case 1, count:
					if err := d.set(st, values[i%len(values)], s.sources); err != nil {
						return fmt.Errorf("--%s: %w", st.flag, err)
					}
				default:
					return fmt.Errorf("--%s: %s has %d outlets, but %d values", st.flag, m.Name, count, len(values))
				}
			}
			l.devices = append(l.devices, d)
		}
	}
	return nil
}

func (l *level) askSecret(c *cobra.Command, terminal bool, st setting, d *device, title string) error {
	var prompt string
	switch users := l.values[l.name+"-user"][d.target]; {
	case st.form == formPassword && st.required:
		prompt = fmt.Sprintf("Password of %s on the BMC of %s", users[0], title)
	case st.form == formPassword && len(users) > 0:
		prompt = fmt.Sprintf("Password on the fence device of %s", title)
	case st.form == formHeaders && l.byQuestions():
		prompt = fmt.Sprintf("Header for the webhook of %s, such as Authorization: Bearer TOKEN (not shown)", title)
	default:
		return nil
	}
	if len(l.secrets[d.stem]) > 0 {
		prompt += " [as before]"
	} else if !st.required {
		prompt += " [" + none + "]"
	}
	switch secret, err := cli.AskSecret(c, terminal, prompt+":"); {
	case err != nil:
		return err
	case !st.required && string(secret) == none:
		delete(l.secrets, d.stem)
	case len(secret) > 0:
		l.secrets[d.stem] = secret
	}
	if len(l.secrets[d.stem]) == 0 && !st.required {
		return nil
	}
	return d.addFile(st, "", l.secrets[d.stem])
}
