// Package grouplog writes what an operator reads about a group at the default log level: one line
// for each stage of a takeover or a release, and one for each reason to wait. It only observes the
// group's state machine. Fence devices, databases, hooks and services log their own stages.
package grouplog

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// Log follows one group on a member. Only the event loop uses it.
type Log struct {
	*output

	takeover    takeover // zero unless this node is taking over
	failed      failure  // of the last takeover; zero after one that succeeded
	unconfirmed opening
	wait        wait
	vrrp        struct{ peer, why string } // see [Log.RouterWants]

	vips      string // as logged when they came up; valid while up is set
	up        bool
	leaving   bool   // the reason for giving the group up was logged
	releasing bool   // a release has no answer yet
	followed  uint64 // the last epoch of another holder that was logged
}

// New returns the log of a group.
func New(log *slog.Logger, group string, config *snapshot.GroupConfig) *Log {
	out := &output{log, group, config}
	return &Log{output: out, wait: wait{output: out}}
}

// RouterWants notes why VRRP wants this node to be active, and which peer was active before.
func (l *Log) RouterWants(peer, why string) { l.vrrp.peer, l.vrrp.why = peer, why }

// Action must be called before an action is performed, so that the action's own lines come later.
func (l *Log) Action(cl *snapshot.Cluster, m *claim.Machine, a claim.Action) {
	v := m.View()
	l.advance(cl, &v)
	switch a := a.(type) {
	case claim.Propose:
		switch c := a.Command.(type) {
		case arbiter.Take:
			l.begin(cl, c)
		case arbiter.Release:
			l.releasing = true
			l.leave(cl, &v, m.WhyLeaving())
		}
	case claim.Promote:
		if !l.config.Protected() {
			l.beginByVRRP(cl)
		}
	case claim.Cancel, claim.Demote, claim.Unbind:
		l.leave(cl, &v, m.WhyLeaving())
	}
}

// Stepped must be called after each step. serves says that the VIPs are up and all services run.
// ended is the history's entry if this step has ended an outage, or nil.
func (l *Log) Stepped(cl *snapshot.Cluster, v *claim.View, serves bool, ended *arbiter.Change) {
	l.advance(cl, v)
	if v.Keeps {
		l.leaving = false
	}
	if serves && l.takeover.underWay() {
		l.complete(cl, v, ended)
	}
	l.follow(cl, v)
	if !l.releasing { // a record can show the release before its answer, which is logged first
		l.wait.explain(cl, v, &l.takeover)
	}
}

// advance logs the stages that have ended since the last call.
func (l *Log) advance(cl *snapshot.Cluster, v *claim.View) {
	if l.config.Protected() && v.Role == claim.Claiming {
		l.leased(cl, v.Group)
	}
	switch {
	case v.Role == claim.Holder && (!l.up || v.Addresses != "" && v.Addresses != l.vips):
		inherited := !l.up && !l.takeover.underWay() && !l.leaving
		if l.up, l.vips = true, v.Addresses; l.vips == "" {
			l.vips = strings.Join(l.config.Addresses, " ")
		}
		if !inherited {
			l.write(slog.LevelInfo, l.config.Endpoint()+" is up", optional("vip", l.vips))
		}
	case l.up && !v.Up:
		l.up = false
		l.write(slog.LevelInfo, l.config.Endpoint()+" is down", optional("vip", l.vips))
	}
}

// output writes the lines of one group.
type output struct {
	log    *slog.Logger
	group  string
	config *snapshot.GroupConfig
}

func (o *output) statusCommand() string { return problem.Solevip("status", o.group) }

func (o *output) write(level slog.Level, text string, args ...any) {
	o.log.Log(context.Background(), level, text, append([]any{"group", o.group}, args...)...)
}

// optional is an attribute that is left out if its value is empty.
func optional(key, value string) slog.Attr {
	if value == "" {
		return slog.Attr{}
	}
	return slog.String(key, value)
}

// withoutNumbers makes errors equal that differ only in a time or a process id.
func withoutNumbers(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return '0' <= r && r <= '9' }), "")
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
