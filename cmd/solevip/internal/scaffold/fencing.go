package scaffold

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/config"
)

const defaultWatchdog = "/dev/watchdog"

const protectionMenu = `
Before a node takes over from a failed one, it fences that machine. Choose how:

  ipmi, redfish  by the machine's BMC, which fails if all power is lost
  webhook        by a PDU or another device with an HTTP API
  script         by a program of your own, or an example for a hypervisor
  agent          by a fence agent of ClusterLabs, for PDUs and clouds
  watchdog       the machine resets itself; not for shared storage or virtual
                 machines
  lease          you have no such device; works for a database, but not for
                 shared storage

Name several to try them in order, such as ipmi,agent or redfish,watchdog. "fence" means ipmi.

`

// plan holds the fencing levels, in the order of their flags or answers.
type plan struct {
	levels   []*level
	closed   int             // the number of levels before the last --next-level
	watchdog string          // the device, or ""
	staysOff map[string]bool // the members with a device that can't power on
}

// deviceFlag passes each value to the current level of its kind.
type deviceFlag struct {
	listFlag
	plan *plan
	kind kind
	name string
}

func (f *deviceFlag) Set(text string) error {
	l := f.plan.levelOf(f.kind, f.plan.levels[f.plan.closed:])
	l.flags[f.name] = append(l.flags[f.name], text)
	return f.listFlag.Set(text)
}

func (p *plan) addFlags(c *cobra.Command) {
	f := c.Flags()
	for _, k := range kinds {
		for _, st := range k.settings {
			f.Var(&deviceFlag{plan: p, kind: k, name: st.flag}, st.flag, st.text)
		}
	}
	f.BoolFunc("next-level", "separates two levels with the same kind of device", func(string) error { p.closed = len(p.levels); return nil })
	f.StringVar(&p.watchdog, "watchdog", "",
		"arm the members' hardware watchdog; with --machines physical, count its reset as fencing")
	f.Lookup("watchdog").NoOptDefVal = defaultWatchdog
}

// takeWatchdog accepts "--watchdog DEVICE". The flag's value is optional, so it arrives as an argument.
func (p *plan) takeWatchdog(arg string) bool {
	if p.watchdog != defaultWatchdog || !strings.HasPrefix(arg, "/dev/") {
		return false
	}
	p.watchdog = arg
	return true
}

func (p *plan) takeArguments(c *cobra.Command, args []string) error {
	if len(args) > 0 && p.takeWatchdog(args[0]) {
		args = args[1:]
	}
	return cli.Exactly()(c, args)
}

// levelOf returns the first candidate of a kind, or else adds a level.
func (p *plan) levelOf(k kind, candidates []*level) *level {
	same := func(l *level) bool { return l.name == k.name }
	if i := slices.IndexFunc(candidates, same); i >= 0 {
		return candidates[i]
	}
	l := &level{kind: k, flags: map[string][]string{}, secrets: map[string][]byte{}}
	if slices.ContainsFunc(p.levels, same) {
		l.suffix = "-" + k.name + strconv.Itoa(len(p.levels)+1)
	} else if k.name != "ipmi" {
		l.suffix = "-" + k.name
	}
	p.levels = append(p.levels, l)
	return l
}

// chosen reports whether a flag selects a device.
func (p *plan) chosen() bool {
	return p.watchdog != "" || slices.ContainsFunc(p.levels, func(l *level) bool { return !l.byQuestions() })
}

// choose parses a protection, or a list of devices. The word fence alone means IPMI, unless a flag
// names another device.
func (p *plan) choose(text string) (config.Protection, error) {
	names := strings.Fields(strings.ReplaceAll(strings.ToLower(text), ",", " "))
	switch strings.Join(names, " ") {
	case "lease":
		if i := slices.IndexFunc(p.levels, func(l *level) bool { return l.name != "ipmi" || !l.byQuestions() }); i >= 0 {
			return "", fmt.Errorf("lease uses no fence device; leave out either that or --%s", p.levels[i].name)
		}
		p.levels = nil
		return config.ProtectLease, nil
	case "fence":
		if names = nil; len(p.levels) == 0 && p.watchdog == "" {
			names = []string{"ipmi"}
		}
	case "":
		names = []string{text}
	}
	next := *p // a wrong name must change nothing
	var named []*level
	others := slices.Clone(p.levels)
	for _, name := range names {
		if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name }); i >= 0 {
			named = append(named, next.levelOf(kinds[i], others))
			others = slices.DeleteFunc(others, func(l *level) bool { return slices.Contains(named, l) })
		} else if name != "watchdog" {
			return "", fmt.Errorf("write ipmi, redfish, webhook, script, agent or watchdog, or else fence or lease alone, not %q", name)
		} else if next.watchdog == "" {
			next.watchdog = defaultWatchdog
		}
	}
	p.levels, p.watchdog = append(named, others...), next.watchdog
	return config.ProtectFence, nil
}

// complete finishes each level. A person at a terminal can correct a level that has a mistake.
func (p *plan) complete(c *cobra.Command, s *setup) error {
	for i, l := range p.levels {
		for {
			if s.terminal && l.byQuestions() {
				fmt.Fprintf(c.ErrOrStderr(), "\nLevel %d: %s\n", i+1, l.name)
				if l.settings[0].form != formBMC {
					fmt.Fprintln(c.ErrOrStderr(), cli.Fit(c.ErrOrStderr(), valueSyntax))
				}
			}
			err := l.collect(c, s)
			if err == nil {
				err = l.build(c, s)
			}
			if err == nil {
				err = validateLevel(c.Context(), s, l)
			}
			if err == nil {
				break
			}
			if _, usage := errors.AsType[cli.Usage](err); usage || !s.terminal || len(l.typed) == 0 {
				return err
			}
			fmt.Fprintf(c.ErrOrStderr(), "\n%v\nPlease correct that. Enter keeps an answer, and %q removes it.\n", err, none)
		}
	}
	return nil
}

// depth returns the number of a member's levels.
func (p *plan) depth(member string) int {
	return len(slices.DeleteFunc(slices.Clone(p.levels), func(l *level) bool { return !l.covers(member) }))
}

// render writes the section fencing. The function file returns the path of a node's file.
func (p *plan) render(b *bytes.Buffer, members []host, file func(string) string) {
	heading := "\nfencing:  # how to power off each member\n"
	for _, m := range members {
		if p.depth(m.Name) == 0 {
			continue
		}
		fmt.Fprintf(b, "%s  %s:\n    levels:\n", heading, yamlText(m.Name))
		heading = ""
		for _, l := range p.levels {
			bullet := "-"
			for _, d := range l.devices {
				if d.target == m.Name {
					fmt.Fprintf(b, "      %s - %s\n", bullet, d.render(l.name, file))
					bullet = " "
				}
			}
		}
	}
}

// filesFor lists what a member needs to fence the others.
func (p *plan) filesFor(member string) (files []nodeFile) {
	for _, l := range p.levels {
		for _, d := range l.devices {
			if d.target != member {
				files = append(files, d.files...)
			}
		}
	}
	return files
}
