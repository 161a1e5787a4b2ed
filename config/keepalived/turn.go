package keepalived

import (
	"fmt"
	"regexp"
	"strings"
)

// turn is what reverse means: a weight that keepalived would add where all is well is taken off there, and the other way
// round. Here the answers are turned around, so the weight changes its sign, too. It reports whether that can be said: a file's
// number has no answers, and a check of the kind tcp tells a refusal from nothing else.
func (c *check) turn(kind string) bool {
	c.weight = -c.weight
	if kind == "file" && c.weight != 0 {
		c.turned = false
	}
	return !strings.HasPrefix(c.probe, "tcp:")
}

var userName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)

// user reads script_user, or the user of a script: USER [GROUP]. Root is as whom the daemon runs. A colon before the group asks for the
// user's other groups, too, which a program here always has.
func (r *router) user(s statement, key string) string {
	name, group := s.word(0), strings.TrimPrefix(s.word(1), ":")
	if !userName.MatchString(name) || group != "" && !userName.MatchString(group) {
		r.note(s, Dropped, fmt.Sprintf("%q is not the name of a user", strings.Join(s.words[1:], " ")))
		return r.defaults.user
	}
	r.note(s, Mapped, key)
	switch {
	case group != "" && group != name:
		return name + ":" + group
	case name == "root":
		return ""
	}
	return name
}
