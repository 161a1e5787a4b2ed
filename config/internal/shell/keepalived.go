package shell

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	deepest      = 4       // of commands within commands, as in sh -c
	longestValue = 1 << 10 // of a variable that is filled in, in bytes
)

var (
	assignment = regexp.MustCompile(`^(\w+)=((?s).*)$`)
	variable   = regexp.MustCompile(`\$\{?(\w+)\}?`)
	// keepalivedName is the program, its unit or its pid file, but nothing else in /etc/keepalived.
	keepalivedName = regexp.MustCompile("(^|[\\s/('\"`^])(\\[k]|k)eepalived(\\.pid|/vrrp\\.pid|(@[\\w-]+)?(\\.service)?)($|[\\s)'\"`$|;])")
	// mildSignal ends nothing: keepalived reloads or writes statistics.
	mildSignal = regexp.MustCompile(`^(?i)(--signal=|--kill-signal=|-s|-)?(SIG)?(0|1|HUP|10|USR1|12|USR2|CONT)$`)
	// startsDaemon needs a path or an option, because the bare name may be a pattern of case.
	startsDaemon = regexp.MustCompile(`^(\S*bin/keepalived|keepalived -)`)
	// With these options keepalived exits at once.
	queries = strings.Fields("-t --config-test -v --version -h --help -T --genhash --signum")

	// These stand before the command proper.
	prefixes = strings.Fields("if then else elif do while until { ! time exec command nohup setsid sudo env nice timeout xargs export local readonly")
	managers = strings.Fields("systemctl service rc-service invoke-rc.d supervisorctl monit sv docker podman")
	killers  = strings.Fields("kill killall pkill killproc")
	shells   = strings.Fields("sh bash dash ash ksh zsh")
)

// IsShell reports whether a program is a shell.
func IsShell(program string) bool { return slices.Contains(shells, path.Base(program)) }

// Control is something that a command may do to keepalived.
type Control struct {
	Effect, Remedy string
	verbs          []string // of a service manager
	verbsNow       []string // these count only with --now
}

var (
	// Stop is how many tutorials cause a failover.
	Stop = &Control{"stops keepalived, which moves no VIP of solevip",
		"write exit 1 instead, in a check without a weight: the group then fails over",
		strings.Fields("stop try-restart force-stop condrestart kill down"), []string{"disable", "mask"}}
	// Start includes a restart, which starts a service that is stopped or disabled.
	Start = &Control{"starts keepalived, which can then hold the VIPs at the same time as solevip",
		"remove that command; for a failover, write exit 1 in a check without a weight",
		strings.Fields("start restart reload-or-restart up"), []string{"enable"}}
	// Controls lists them all.
	Controls = []*Control{Stop, Start}
)

// Line returns the number of the first line of a script that does this, or 0.
func (k *Control) Line(script string) int { return k.line(script, 0) }

// By reports whether a program with its arguments does this.
func (k *Control) By(words []string) bool { return k.by(words, nil, 0) }

func (k *Control) line(script string, depth int) int {
	values := map[string]string{}
	var input []string // the words of the commands before this one in its pipeline
	for _, c := range commandsOf(script) {
		for i, w := range c.words {
			c.words[i] = fillIn(w, values)
			if m := assignment.FindStringSubmatch(c.words[i]); m != nil {
				values[m[1]] = m[2]
			}
		}
		if i := slices.Index(c.words, "for"); i >= 0 && len(c.words) > i+3 {
			values[c.words[i+1]] = strings.Join(c.words[i+3:], " ")
		}
		if c.after != "|" {
			input = nil
		}
		if k.by(c.words, input, depth) {
			return c.line
		}
		input = append(input, c.words...)
	}
	return 0
}

func fillIn(word string, values map[string]string) string {
	return variable.ReplaceAllStringFunc(word, func(use string) string {
		if value, known := values[strings.Trim(use, "${}")]; known && len(value) <= longestValue {
			return value
		}
		return use
	})
}

func (k *Control) by(words, input []string, depth int) bool {
	words = withoutPrefixes(words)
	if len(words) == 0 || depth > deepest {
		return false
	}
	program, args := path.Base(words[0]), words[1:]
	has := func(some ...string) bool {
		return slices.ContainsFunc(args, func(w string) bool { return slices.Contains(some, w[:lengthUpTo(w, "=")]) })
	}
	named := slices.ContainsFunc(args, keepalivedName.MatchString)
	switch {
	case strings.Contains(words[0], " "): // a variable that holds a command, or system("...") in another language
		return k.line(strings.Join(words, " "), depth+1) > 0
	case IsShell(program) || program == "su" || program == "eval":
		return k.by(args[min(1+slices.Index(args, "-c"), len(args)):], nil, depth+1)
	case program == "keepalived": // the daemon itself, or its script in /etc/init.d
		return has(k.verbs...) || k == Start && startsDaemon.MatchString(strings.Join(words, " ")) && !has(queries...)
	case slices.Contains(managers, program):
		return named && (has(k.verbs...) || has(k.verbsNow...) && has("--now")) && !sendsMildSignal(args)
	case k == Stop && slices.Contains(killers, program):
		return (named || slices.ContainsFunc(input, keepalivedName.MatchString)) && !sendsMildSignal(args)
	}
	return false
}

// withoutPrefixes takes away keywords, assignments, and programs that run another, with their
// options and numbers.
func withoutPrefixes(words []string) []string {
	for len(words) > 0 {
		w := words[0]
		if !slices.Contains(prefixes, path.Base(w)) && !assignment.MatchString(w) && strings.IndexAny(w, "-0123456789") != 0 && w != "{}" {
			break
		}
		words = words[1:]
	}
	return words
}

func sendsMildSignal(args []string) bool {
	for i, w := range args {
		isSignal := strings.HasPrefix(w, "-") || i > 0 && slices.Contains([]string{"-s", "--signal"}, args[i-1])
		if isSignal && mildSignal.MatchString(w) {
			return true
		}
	}
	return false
}
