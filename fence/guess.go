package fence

import (
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Guesser is a Device that may say off when it doesn't know the power. Its off counts only as the
// answer to a command: the device read on, accepted the command to switch off, and reads off since.
//
// One that loses sight of its machine in the moment in which it accepts is believed nevertheless:
// nothing that it says differs from what it says of a machine that obeyed.
type Guesser interface {
	// Guesses is what else its off may mean; "" when its off can be believed.
	Guesses() string
}

// ErrGuess is the off of a [Guesser] that follows no command of ours.
var ErrGuess = problem.Mark(problem.FenceMayGuess, errors.New("the fence device is unreliable: it says off, and may not know; check by hand whether the machine is powered off"))

// obeyed is the last command to switch off that a [Guesser] accepted. It was on until then: one that says
// off is not commanded.
type obeyed struct {
	boot   string    // whose power it was to cut
	at     time.Time // of the command, or of the last off that was believed since
	proved bool      // the fence succeeded; this is recorded for every kind of device
}

// betweenAttempts is how long after a failed attempt the next one may begin. It believes what the first one did.
const betweenAttempts = time.Minute

// believe is nil when the off of a device is worth something for this shot.
func (r *runner) believe(d *lane) error {
	g, ok := d.Device.(Guesser)
	if !ok || g.Guesses() == "" {
		return nil
	}
	r.plan.mu.Lock()
	defer r.plan.mu.Unlock()
	last, commanded := r.plan.obeyed[d]
	if !commanded || !r.recent(last) {
		return &deviceError{device: d.Name(), err: fmt.Errorf("%w (%s)", ErrGuess, g.Guesses())}
	}
	last.at = time.Now() // for as long as the other supply of the machine keeps the attempts going
	r.plan.obeyed[d] = last
	return nil
}

// noteOn forgets the command to a device that reads on. Agents accept a command once they have read
// off themselves, so the machine came back, or the device lost sight of it for a while. It may do so
// again, and then its off is no answer to that command.
func (r *runner) noteOn(d *lane) {
	r.plan.mu.Lock()
	defer r.plan.mu.Unlock()
	delete(r.plan.obeyed, d)
}

// noteOrder notes what came of a command. One that failed counts for nothing: a device that says off
// from then on may have lost sight of its machine.
func (r *runner) noteOrder(d *lane, a Action, err error) {
	r.plan.mu.Lock()
	defer r.plan.mu.Unlock()
	delete(r.plan.obeyed, d)
	r.plan.early = nil
	if a == ActionOff && err == nil {
		r.plan.obeyed[d] = obeyed{boot: r.shot.Boot, at: time.Now()}
	}
}

// recent reports whether a command still counts for this shot.
func (r *runner) recent(last obeyed) bool {
	return last.boot == r.shot.Boot && time.Since(last.at) <= r.plan.budgets.Total+betweenAttempts
}

// noteProof records which devices of a level that is proved off have accepted the command.
func (r *runner) noteProof(l level) {
	r.plan.mu.Lock()
	defer r.plan.mu.Unlock()
	for _, d := range l.devices {
		if c, sent := r.offs[d]; sent && c.err == nil {
			r.plan.obeyed[d] = obeyed{r.shot.Boot, time.Now(), true}
		}
	}
}

// provedBefore reports whether a device accepted the command in a recent, successful fence of this boot.
func (r *runner) provedBefore(d *lane) bool {
	r.plan.mu.Lock()
	defer r.plan.mu.Unlock()
	return r.plan.obeyed[d].proved && r.recent(r.plan.obeyed[d])
}
