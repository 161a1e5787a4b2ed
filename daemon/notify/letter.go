package notify

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
)

const longestSubject = 140 // bytes

// Letter is what a mail about events says: the gravest, or else the last, is its subject.
func Letter(events []Event, missed int) (subject, body string) {
	chief := events[len(events)-1]
	for _, e := range events {
		if e.Grave() && !chief.Grave() || (e.Kind == Down || e.Kind == Failover) && chief.Kind != Down {
			chief = e
		}
	}
	subject = chief.sentence()
	if more := len(events) - 1; more > 0 {
		subject = fmt.Sprintf("%s (and %d more)", cut(subject, longestSubject-20), more)
	}
	if chief.Cluster != "" {
		subject = "[" + chief.Cluster + "] " + subject
	}
	var b strings.Builder
	for _, e := range events {
		fmt.Fprintf(&b, "%s  %s\n", e.At.UTC().Format("2006-01-02 15:04:05.000"), e.sentence())
		for _, fact := range facts(e) {
			fmt.Fprintf(&b, "    %s\n", fact)
		}
	}
	if missed > 0 {
		fmt.Fprintf(&b, "\n%d earlier events could not be sent.\n", missed)
	}
	fmt.Fprintf(&b, "\nSent by %s; times are UTC by its clock. For details, run there: solevip status\n", chief.Node)
	return cut(subject, longestSubject), b.String()
}

// sentence is an event's text, for all groups that were joined to it.
func (e Event) sentence() string {
	switch len(e.also) {
	case 0:
		return e.Text
	case 1:
		return cut(e.verdict.Text(e.Group+" and "+e.also[0], "are"), longestText)
	}
	return cut(e.verdict.Text(fmt.Sprintf("%s and %d other groups", e.Group, len(e.also)), "are"), longestText)
}

// facts are what the sentence of an event's kind leaves out.
func facts(e Event) []string {
	var out []string
	add := func(name, value string) {
		if value != "" {
			out = append(out, name+": "+value)
		}
	}
	if e.Verdict != "" {
		if len(e.also) > 1 {
			add("groups", e.Group+" "+strings.Join(e.also, " "))
		}
		add("code", string(e.Code))
		add("next step", api.Problem{Remedy: e.Remedy, Command: e.Command}.Advice())
		add("run it on", e.RunOn)
		return out
	}
	role := e.Kind == RoleChanged
	if !role || e.Holder != e.Node {
		add("holder", e.Holder)
	}
	if !role || !e.tookOver(e.Node) {
		add("previous holder", e.Previous)
		add("evidence", e.Evidence)
	}
	if e.Kind == Unblocked || e.Kind == Fenced && (e.Operator != "" || !e.Grave()) || e.Kind == Maintenance && !e.On {
		add("reason", e.Reason)
	}
	if e.Epoch > 0 && (!role || e.Role == Fault || e.Role == Stopped) {
		add("epoch", fmt.Sprint(e.Epoch))
	}
	return out
}

// How each kind of target is told. A second is time enough for people, and a failover is one mail.
var (
	// ToScripts: one at a time for each group, and only the newest of what happened meanwhile. None is run twice.
	ToScripts = Policy{Limit: 32, Newest: true}
	// ToReaders: in order, looked for four times a second.
	ToReaders = Policy{Limit: 1000, First: 250 * time.Millisecond, Most: 250 * time.Millisecond}
)

// ToPeople is for mail: what happens within gather, or while the pause lasts, comes together.
func ToPeople(gather, pause, retryFor time.Duration) Policy {
	return Policy{
		Limit: 200, Batch: 200, Join: true, Gather: gather, Pause: pause, First: 5 * time.Second, Most: 2 * time.Minute, For: retryFor,
	}
}

// ToServers is for webhooks: in order, one request an event.
func ToServers(retryFor time.Duration) Policy {
	return Policy{Limit: 1000, First: 500 * time.Millisecond, Most: 30 * time.Second, For: retryFor}
}
