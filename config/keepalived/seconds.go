package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// timer describes a keyword whose value is a number of seconds.
type timer struct {
	key  string // in solevip's file; "" if no single key has the value
	most time.Duration
	// whole means that keepalived 2.2 reads an integer. It warns of what follows the digits, and uses
	// them nevertheless. It ignores any other timer with such a value.
	whole bool
}

const (
	day         = 24 * time.Hour
	announceKey = "groups.GROUP.announce."
)

// timers are listed without the prefix vrrp_.
var timers = map[string]timer{
	"advert_int":           {"groups.GROUP.instances[].advert_interval", 255 * time.Second, false},
	"startup_delay":        {"groups.GROUP.start_delay", time.Hour, false},
	"delay_after_boot":     {"groups.GROUP.start_delay", time.Hour, false},
	"interval":             {checksKey + "[].interval", time.Hour, true},
	"timeout":              {checksKey + "[].timeout", time.Hour, true},
	"garp_master_delay":    {announceKey + "delay", time.Hour, true},
	"garp_master_refresh":  {announceKey + "refresh", day, true},
	"garp_interval":        {announceKey + "interval", 10 * time.Second, false},
	"gna_interval":         {announceKey + "interval", 10 * time.Second, false},
	"smtp_connect_timeout": {"notify[].mail.timeout", 5 * time.Minute, true},
	"persistence_timeout":  {lvsKey + ".persistence.timeout", 31 * day, true},
	"lvs_timeouts":         {"", 24 * day, true},
	"delay_loop":           {lvsKey + ".checks[].interval", day, false},
	"connect_timeout":      {lvsKey + ".checks[].timeout", day, false},
	"misc_timeout":         {lvsKey + ".checks[].timeout", day, true},
	"delay_before_retry":   {lvsKey + ".checks[].retry_interval", day, false},
	"warmup":               {lvsKey + ".checks[].warmup", day, false},
}

func timerOf(s statement) timer { return timers[strings.TrimPrefix(s.keyword(), "vrrp_")] }

// seconds reads a <TIMER>: seconds with a fraction.
func seconds(s string) (time.Duration, bool) {
	f, err := strconv.ParseFloat(s, 64)
	if err != nil || math.IsNaN(f) || f < 0 || f > 1e6 {
		return 0, false
	}
	return time.Duration(math.Round(f*1e6)) * time.Microsecond, true
}

func secondsText(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }

// seconds reads a statement's timer as keepalived does, and reports a value that is no number.
// The keys in derived lie beside the timer's own, and have its value too.
func (r *router) seconds(s statement, label string, derived ...string) (time.Duration, bool) {
	text, t := s.word(0), timerOf(s)
	d, ok := seconds(text)
	if ok {
		return d, true
	}
	n := Note{Fate: Dropped, Text: fmt.Sprintf("%s%q is not a number of seconds", label, text)}
	if d, ok = seconds(strings.TrimSuffix(text, strings.TrimLeft(text, "0123456789"))); ok && t.whole {
		n.Fate, n.Text = Changed, fmt.Sprintf("%s; keepalived reads only the digits, so it is %v", n.Text, d)
	}
	r.adviseSeconds(s, t, n, derived...)
	return d, ok && t.whole
}

var withUnit = regexp.MustCompile(`^([0-9.]+)(?:(ms|s|m|h)(?:ecs?|econds?|ins?|inutes?|ours?)?|;)$`)

// intendedDuration reads a duration that has a unit, or a semicolon as in other programs' files.
func intendedDuration(text string) (time.Duration, bool) {
	if m := withUnit.FindStringSubmatch(strings.ToLower(text)); m != nil {
		text = m[1] + cmp.Or(m[2], "s")
	}
	d, err := time.ParseDuration(text)
	return d, err == nil && d > 0 && d == d.Round(time.Millisecond)
}

// adviseSeconds adds a note about a statement with bad durations. If their intent is plain, the
// note has the finished lines.
func (r *router) adviseSeconds(s statement, t timer, n Note, derived ...string) {
	words, fits := slices.Clone(s.words), true
	for i := 1; i < len(words); i++ {
		if d, ok := intendedDuration(words[i]); ok && d <= t.most {
			words[i] = secondsText(d)
			fits = fits && (!t.whole || d%time.Second == 0)
			if i == 1 && d >= 100*time.Millisecond {
				n.setKey(t.key, d)
				for _, key := range derived {
					n.SolevipLine += fmt.Sprintf("\n%s: %v", key, d)
				}
			}
		}
	}
	if fits && !slices.Equal(words, s.words) {
		n.KeepalivedLine = strings.Join(words, " ")
	}
	r.advise(s, n)
}
