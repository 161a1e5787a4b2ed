package keepalived

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// process is what a vrrp_track_process looks for.
type process struct {
	words  []string // the program, and its parameters
	match  string   // of the parameters: exact, initial, partial; "": they don't matter
	full   bool     // the command line is looked at, not the task's name
	least  int
	most   int  // 0: any number
	none   bool // there must be none
	delays linkDelay
}

// read reads a line of it, and reports whether it is one.
func (p *process) read(r *router, s statement) bool {
	switch k := s.keyword(); k {
	case "process":
		if p.words = s.words[1:]; len(p.words) > 1 {
			p.full = true
			if p.match == "" {
				p.match = "exact"
			}
		}
	case "param_match":
		p.full, p.match = true, "exact"
		if s.word(0) != "" {
			p.match = s.word(0)
		}
	case "full_command":
		p.full = true
	case "quorum", "quorum_max":
		n, err := strconv.Atoi(s.word(0))
		switch {
		case err != nil || n < 0 || n > 65535 || n == 0 && k == "quorum":
			r.note(s, Dropped, fmt.Sprintf("%q is not a number from 1 to 65535", s.word(0)))
		case k == "quorum":
			p.least = min(n, mostProcesses)
		case n == 0:
			p.none = true
		default:
			p.most = min(n, mostProcesses)
		}
	case "delay", "fork_delay", "terminate_delay":
		d, ok := seconds(s.word(0))
		if !ok || d > time.Hour {
			text := fmt.Sprintf("%q is not a number of seconds up to 3600", s.word(0))
			r.adviseSeconds(s, timer{most: time.Hour}, Note{Fate: Dropped, Text: text})
			return true
		}
		if k != "fork_delay" {
			p.delays.down = d
		}
		if k != "terminate_delay" {
			p.delays.up = d
		}
	default:
		return false
	}
	return true
}

// timing looks once a second; a delay is so many answers more than the first.
func (p *process) timing() string {
	interval := time.Second
	for max(p.delays.down, p.delays.up) > 999*interval {
		interval *= 2
	}
	answers := func(d time.Duration) int { return 1 + int((d+interval-1)/interval) }
	return fmt.Sprintf("interval: %v, rise: %d, fall: %d", interval, answers(p.delays.up), answers(p.delays.down))
}

const mostProcesses = 10000

// probe is the check that does the same; false when there is nothing to look for.
func (p *process) probe() (string, bool) {
	if len(p.words) == 0 || p.words[0] == "" || clean(strings.Join(p.words, "")) != strings.Join(p.words, "") {
		return "", false
	}
	var keys []string
	if !p.full {
		keys = append(keys, fmt.Sprintf("name: %q", p.words[0]))
	} else {
		keys = append(keys, "command: ["+strings.Join(each(p.words, strconv.Quote), ", ")+"]")
		if p.match == "exact" {
			keys = append(keys, "whole: true")
		}
	}
	if !p.none {
		keys = append(keys, fmt.Sprintf("least: %d", p.least))
		if p.most >= p.least {
			keys = append(keys, fmt.Sprintf("most: %d", p.most))
		}
	}
	return "process: {" + strings.Join(keys, ", ") + "}", true
}
