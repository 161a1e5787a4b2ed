package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	pgrole "github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/slots"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
)

// conninfo returns a standby's primary_conninfo. The server logs it, so the password is in a file.
// The primary disconnects a standby that is silent for 3 s, and only then notices its loss.
func conninfo(primary dbstate.Peer, name string) string {
	return fmt.Sprintf("host=%s port=%d user=%s dbname=postgres passfile=%s application_name=%s connect_timeout=3 options=-cwal_sender_timeout=3000",
		primary.Address.Addr(), primary.Address.Port(), pgrole.Name, datadir.PasswordFile, name)
}

func (r *replication) Follow(ctx context.Context, primary dbstate.Peer, synchronous bool) error {
	f, err := r.role.asStandby(ctx)
	if err != nil {
		return err
	}
	if err := r.pg.exchange().Forget(); err != nil { // the daemon may have ended while a copy started
		return err
	}
	streams := f.Follows() == primary.Address && f.Streams()
	if streams {
		if streams, err = r.rewinder.sharesHistory(ctx, primary); err != nil {
			return err
		}
	}
	if !streams {
		if f.Follows() == primary.Address { // the receiver may be refused, which only a new login would fix
			r.conns.peers.At(primary.Address).Drain()
		}
		// A delayed standby can't be compared yet. With its old source it would connect to that again,
		// and never come to the end of its WAL. The next Follow compares it.
		if err := r.rewinder.reconcile(ctx, primary); errors.Is(err, errDelayed) {
			return cmp.Or(r.stream(ctx, primary, synchronous), err)
		} else if err != nil {
			return r.stopIfErrant(ctx, err)
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) { // a rewind took longer than a step
		return nil
	}
	return r.stream(ctx, primary, synchronous)
}

// stopIfErrant removes the source of a standby with errant transactions. Its receiver would
// otherwise connect by itself, and might overwrite them in the WAL.
func (r *replication) stopIfErrant(ctx context.Context, refusal error) error {
	if _, errant := errors.AsType[*database.Errant](refusal); !errant {
		return refusal
	}
	err := r.conns.with(func(c *session, ctx context.Context) error {
		if f, err := c.facts(ctx); err != nil || f.Settings["primary_conninfo"] == "" {
			return err
		}
		return c.alter(ctx, autoconf.Set("primary_conninfo", ""))
	})(ctx)
	if err != nil {
		return errors.Join(refusal, err)
	}
	return refusal
}

// stream connects a standby to the primary, and waits until it streams.
func (r *replication) stream(ctx context.Context, primary dbstate.Peer, synchronous bool) error {
	c, err := r.conns.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	there, err := r.conns.remote(ctx, c, primary)
	if err != nil {
		return err
	}
	defer there.Close()
	if err := r.chooseName(ctx, c, there); err != nil {
		return err
	}
	failpoint.Reach("postgresql.follow.name-chosen")
	n := r.pg.data().Note()
	who := standbys.ReplicaPrefix + n.RunID
	if synchronous {
		who = standbys.StandbyPrefix + n.RunID + n.Alias
	}
	path, err := r.account.placePassword(ctx, c, r.conns.passwordAt(ctx, c, there))
	if err != nil {
		return err
	}
	f, err := c.facts(ctx)
	if err != nil {
		return err
	}
	tls, err := r.conns.chooseReceiverTLS(ctx, there, primary.Address, f)
	if err != nil {
		return err
	}
	source := strings.Replace(conninfo(primary, who), datadir.PasswordFile, path, 1) + tls
	slot, err := slots.Claim(ctx, c, there, f)
	if err != nil {
		return err
	}
	failpoint.Reach("postgresql.follow.slot-claimed")
	if f.Settings["primary_slot_name"] != slot || f.Settings["primary_conninfo"] != source || f.Settings["synchronous_standby_names"] != "" {
		err = c.alter(ctx, autoconf.Set("primary_slot_name", slot), autoconf.Set("primary_conninfo", source), autoconf.Set("synchronous_standby_names", ""))
	}
	if err != nil {
		return err
	}
	failpoint.Reach("postgresql.follow.source-set")
	r.dropIdleSlots(ctx, c) // from its time as the primary
	began := time.Now()
	return poll.Until(ctx, func() (bool, error) {
		f, err := c.facts(ctx)
		switch {
		case err != nil:
			return true, err
		case f.Server["paused"] == "t":
			err := c.resume(ctx, f)
			return err != nil, err
		case !f.Streams() || pgsql.ParseConninfo(f.Receiver["conninfo"])["application_name"] != who:
			return c.unconnected(ctx, f, time.Since(began))
		}
		// The primary checks after this step, and only makes a caught-up standby synchronous.
		poll.Briefly(ctx, catchUpTime, func() (bool, error) { return standbys.HasFlushed(ctx, there, who, 0) })
		r.recordPassedFork(ctx, c)
		if err := c.markTimeline(ctx, there); err != nil {
			r.pg.o.Log.Debug("the beginning of the timeline is not recorded", "err", err)
		}
		return true, c.resumeOnTimeline(ctx, f, there)
	})
}

// catchUpTime is how long [Server.Follow] waits for a connected standby to catch up.
const catchUpTime = 500 * time.Millisecond

// chooseName records in the note under which incarnation ID and alias this standby connects next.
// If commits wait for this standby, it takes the name that they wait for, and keeps its ID.
// Otherwise nothing depends on the ID, and it gets a new one if a copy may have its name.
func (r *replication) chooseName(ctx context.Context, c, there *session) error {
	n := r.pg.data().Note().WithoutStandby() // a former primary has no synchronous standby any more
	d, err := standbys.ReadNameUse(ctx, there, n.RunID, standbys.StandbyPrefix+n.RunID+n.Alias)
	if err != nil {
		return err
	}
	receives, err := standbys.Receives(ctx, c)
	switch {
	case err != nil:
		return err
	case d.Awaited != "":
		n.Alias = standbys.AliasOf(d.Awaited)
	case r.pg.data().PasswordExposed() && n.Alias == "", d.Connections > 1, d.Connections == 1 && !receives:
		return r.pg.data().NewIncarnation()
	}
	return r.pg.data().WriteNote(n)
}

// unconnected is one round of the wait for a standby's connection. A delayed standby would keep its
// old connection, perhaps under a synchronous standby's name. Others may need WAL from the archive.
func (c *session) unconnected(ctx context.Context, f replstate.Facts, waited time.Duration) (done bool, err error) {
	if f.AwaitsDelay() {
		return true, cmp.Or(c.terminateReceiver(ctx), errDelayed)
	}
	if waited > 2*replstate.RestoreTime && f.Settings["restore_command"] == autoconf.NoArchive && c.pg.data().ReloadsRestoreCommand() {
		if err := c.resumeArchive(ctx); err != nil {
			return true, err
		}
	}
	return false, errors.New("the standby is not streaming; see the PostgreSQL log")
}

// terminateReceiver ends the WAL receiver by a signal, because pg_terminate_backend ignores that process.
func (c *session) terminateReceiver(ctx context.Context) error {
	r, err := c.Row(ctx, "SELECT pid FROM pg_stat_wal_receiver")
	if receiver := c.pg.kernel().Child(r["pid"]); err == nil && receiver.Runs() {
		return receiver.Signal(syscall.SIGTERM)
	}
	return err
}
