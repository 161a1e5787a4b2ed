package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// A hook that was killed and still exists has not ended: its system call may yet mount a disk. A
// demote hook beside it would find nothing to undo. So the service stays unclean, and no hook runs,
// until the process is gone. Peers treat that as they treat a demote hook that failed.

// noteStuck takes a [Stuck].
func (m *Machine) noteStuck(now time.Duration, process string) {
	if m.service == demoted || m.service == promoted { // a former daemon ran the hook
		m.service, m.lease.leaving = unclean, m.lease.epoch
	}
	switch {
	case process == "":
		m.demoteAt = now
	case m.stuck == "":
		m.demoteAt = now + DemotePause
	}
	m.stuck = process
}

// mayDemote reports whether the demote hook may begin. A new process first waits for the ledger,
// which names the epoch.
func (m *Machine) mayDemote(now time.Duration) bool {
	informed := m.seen || m.cfg.Inherited != nil || m.cfg.Abandoned > 0 || m.cfg.Protection == arbiter.ProtectVRRP
	return informed && m.stuck == "" && now >= m.demoteAt
}

// awaitsStuck reports whether the holder keeps its epoch for a moment, in case a killed promote hook
// is only slow to end. After a dirty release its demote hook would not get its whole time.
func (m *Machine) awaitsStuck(now time.Duration) bool {
	return m.stuck != "" && m.failedDemote.Err == nil && m.cfg.Protection != arbiter.ProtectVRRP && m.mustRelease() && now < m.demoteAt
}

func (m *Machine) whyStuck() reason {
	return because(problem.ReasonHookHangs, m.stuck+" was killed, but hangs in the kernel; the service may still be up, and is demoted when that process is gone")
}
