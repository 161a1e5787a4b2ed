package director

import (
	"errors"
	"log/slog"
	"time"

	"github.com/solevip/solevip/daemon/balance"
)

// syncThreads starts and stops the kernel's threads that synchronise connections.
type syncThreads struct {
	kernel Kernel
	log    *slog.Logger
	want   *balance.Sync // nil: none should run
	owned  bool          // false: threads that run are somebody else's

	sending  bool
	unneeded map[balance.SyncRole]time.Duration // since when, of threads that linger
}

func (t *syncThreads) follow(now time.Duration, needed map[balance.SyncRole]bool) error {
	if !t.owned {
		return nil
	}
	running, err := t.kernel.Syncing()
	if err != nil {
		return err
	}
	for _, role := range []balance.SyncRole{balance.Sender, balance.Receiver} {
		has, runs := running[role]
		if needed[role] {
			delete(t.unneeded, role)
		}
		if runs && (t.want == nil || !t.want.Matches(has) || !needed[role] && !t.lingers(now, role)) {
			err, runs = errors.Join(err, t.logged("stopped", role, t.kernel.StopSync(role))), false
		}
		if !runs && needed[role] && t.want != nil {
			err = errors.Join(err, t.logged("started", role, t.kernel.StartSync(role, *t.want)))
		}
	}
	t.sending, t.owned = needed[balance.Sender] && t.want != nil, t.want != nil || err != nil
	if err == nil && t.sending && needed[balance.Receiver] && t.kernel.BackupOnly() {
		return errors.New("nothing is forwarded, because this node also receives connections; run: sysctl net.ipv4.vs.backup_only=0")
	}
	return err
}

func (t *syncThreads) lingers(now time.Duration, role balance.SyncRole) bool {
	if role == balance.Receiver && t.kernel.BackupOnly() {
		return false
	}
	if t.unneeded == nil {
		t.unneeded = map[balance.SyncRole]time.Duration{}
	}
	if _, known := t.unneeded[role]; !known {
		t.unneeded[role] = now
	}
	return now < t.unneeded[role]+balance.SyncLinger
}

func (t *syncThreads) logged(what string, role balance.SyncRole, err error) error {
	if err == nil {
		t.log.Info("connection sync "+what, "role", role)
	}
	return err
}

// stop ends both threads, after the sender has had time to send its last connections.
func (t *syncThreads) stop(now time.Duration) error {
	if since, lingers := t.unneeded[balance.Sender]; lingers {
		time.Sleep(since + balance.SyncLinger - now)
	} else if t.sending {
		time.Sleep(balance.SyncLinger)
	}
	t.want = nil
	return t.follow(now, nil)
}
