package agent

import (
	"cmp"
	"fmt"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/internal/text/mask"
)

// exitCode is an agent's exit status.
type exitCode int

const (
	success    exitCode = 0
	badSyntax  exitCode = 2 // of the options, or in the agent's shell
	notRunning exitCode = 7
)

// meanings has the codes of the OCF API 1.1, and two of the shell. Any other code is a failure.
var meanings = map[exitCode]struct {
	state  service.State
	active bool // the agent found its resource
	text   string
}{
	success:    {service.Running, true, ""},
	badSyntax:  {service.Invalid, false, "invalid settings"},
	3:          {service.Invalid, false, "the agent doesn't implement this action"},
	4:          {service.Invalid, false, "insufficient privileges"},
	5:          {service.Invalid, false, "something that the agent needs is not installed"},
	6:          {service.Invalid, false, "invalid settings"},
	notRunning: {service.Stopped, false, "not running"},
	8:          {service.Failed, true, "the resource was promoted outside solevip"},
	9:          {service.Failed, true, "the resource has failed in the promoted role"},
	126:        {service.Invalid, false, "a program can't be run"},
	127:        {service.Invalid, false, "a program or library is missing"},
	190:        {service.Running, true, "degraded"},
	191:        {service.Failed, true, "the resource was promoted outside solevip"},
}

func (c exitCode) state() service.State { return cmp.Or(meanings[c].state, service.Failed) }

func (c exitCode) showsActivity() bool { return meanings[c].active }

// answer is how an action ended.
type answer struct {
	code    exitCode
	output  string // its end, with the secrets still in it
	secrets []string
}

// text is the output that may be shown.
func (a answer) text() string { return mask.Secrets(a.output, a.secrets) }

// why explains an exit status other than 0.
func (a answer) why() string {
	words := cmp.Or(reason(a.text()), meanings[a.code].text, "the agent gave no reason")
	return fmt.Sprintf("%s (exit status %d)", words, a.code)
}

// result is what a monitor's answer says by itself.
func (a answer) result(of action) service.Result {
	found := service.Result{State: a.code.state()}
	switch {
	case a.code == notRunning && of == monitor:
		found.Why = exitReason(a.text())
	case a.code != notRunning && a.code != success:
		found.Why = a.why()
	}
	return found
}
