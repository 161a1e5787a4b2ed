package fence

import (
	"context"

	"github.com/solevip/solevip/internal/problem"
)

// TrialFailed is the recorded result of a [Trial] whose target kept running.
const TrialFailed = "failed"

// ErrFailedTrial is a device whose last [Trial] with its present settings has failed.
var ErrFailedTrial error = problem.Problem{Code: problem.FenceFalseOff, What: "the node kept running when this device was tested, so it is not used until fence test --shoot passes"}

// WithTrials returns the shot with the recorded results of trials, by [Health.TrialKey]. A device
// that has failed proves nothing, and gets no power-off command.
func (s Shot) WithTrials(results map[string]string) Shot {
	s.trials = results
	return s
}

func (d *lane) failedTrial(s Shot) bool { return s.trials[d.trialKey()] == TrialFailed }

// admit returns an error if a device of the level may control another machine.
func (r *runner) admit(ctx context.Context, l level) error {
	for _, d := range l.devices {
		if d.failedTrial(r.shot) {
			return &deviceError{device: d.Name(), err: ErrFailedTrial}
		}
	}
	return r.identify(ctx, l)
}
