// Package limits lets a server start as a standby after max_connections or a similar limit was
// lowered. A standby needs these limits at least as high as its control file has them. Only a
// primary lowers them in that file, and solevip starts every server as a standby. So values that
// are too low are overridden for one start.
//
// The package does not restart the server. The driver does that after the next promotion, to bring
// the lower values into force.
package limits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
)

// limits are the settings, with their labels in the output of pg_controldata.
var limits = []struct{ name, label string }{
	{"max_connections", "max_connections"},
	{"max_worker_processes", "max_worker_processes"},
	{"max_wal_senders", "max_wal_senders"},
	{"max_prepared_transactions", "max_prepared_xacts"},
	{"max_locks_per_transaction", "max_locks_per_xact"},
}

const (
	// Mark ends each line of the settings file that is only there during a start.
	Mark = " # solevip: only for this start\n"
	// OverrideFile names a postmaster that was started with such lines.
	OverrideFile = "solevip.override"
	// restoredFile names a postmaster whose lines for the start are removed.
	restoredFile = "solevip.started"
)

// Shortfall is a limit that is configured lower than a standby needs it.
type Shortfall struct {
	Name               string
	Configured, Needed int
}

func (f Shortfall) String() string {
	return fmt.Sprintf("%s is %d, and these data need at least %d", f.Name, f.Configured, f.Needed)
}

// Overrides are the overridden limits of one server. All of their state is in its data directory,
// because the daemon and the server's unit both change it.
type Overrides struct {
	dir      datadir.Dir
	programs *install.Programs
}

// Of returns the overrides of a server.
func Of(dir datadir.Dir, programs *install.Programs) Overrides { return Overrides{dir, programs} }

// Shortfalls compares the server's configuration with its control file. The server needn't run.
func (o Overrides) Shortfalls(ctx context.Context) (out []Shortfall, err error) {
	values, failures := make([]string, len(limits)), make([]error, len(limits))
	var asking sync.WaitGroup
	for i, l := range limits { // the program prints one value at a time, and is slow to load
		asking.Go(func() {
			values[i], failures[i] = o.programs.Setting(ctx, l.name)
		})
	}
	control, err := o.programs.Output(ctx, "pg_controldata", string(o.dir))
	asking.Wait()
	if err := cmp.Or(err, cmp.Or(failures...)); err != nil {
		return nil, err
	}
	for i, l := range limits {
		needed, err1 := neededIn(control, l.label)
		configured, err2 := strconv.Atoi(strings.TrimSpace(values[i]))
		if err := cmp.Or(err1, err2); err != nil {
			return nil, fmt.Errorf("value of %s: %w", l.name, err)
		}
		if configured < needed {
			out = append(out, Shortfall{l.name, configured, needed})
		}
	}
	return out, nil
}

// Suffice reports whether a running standby's settings are known to be high enough. PostgreSQL
// pauses replay when one is not, and shuts down when replay is resumed.
func (o Overrides) Suffice(ctx context.Context, running map[string]string) bool {
	control, _ := o.programs.Output(ctx, "pg_controldata", string(o.dir))
	for _, l := range limits {
		needed, err := neededIn(control, l.label)
		if value, _ := strconv.Atoi(running[l.name]); err != nil || value < needed {
			return false
		}
	}
	return true
}

// neededIn reads a limit from the output of pg_controldata.
func neededIn(control, label string) (int, error) {
	_, rest, _ := strings.Cut(control, "\n"+label+" setting:")
	rest, _, _ = strings.Cut(rest, "\n")
	return strconv.Atoi(strings.TrimSpace(rest))
}

// Write replaces the marked lines at the end of the settings file. The last line for a setting
// counts, so the operator's own lines stay as they are.
func (o Overrides) Write(all []Shortfall) error {
	text, err := o.dir.Read(datadir.SettingsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(all) == 0 && !strings.Contains(string(text), Mark) {
		return nil
	}
	out := autoconf.Without(string(text), func(line string) bool { return strings.HasSuffix(line, Mark) })
	for _, f := range all {
		out += fmt.Sprintf("%s = %d%s", f.Name, f.Needed, Mark)
	}
	return o.dir.Write(datadir.SettingsFile, out)
}

// InForce reports whether the running server was started with higher limits than its configuration
// has.
func (o Overrides) InForce(ctx context.Context) bool {
	if text, err := o.dir.Read(OverrideFile); err != nil || string(text) != o.dir.StartedAs() {
		return false
	}
	short, _ := o.Shortfalls(ctx)
	return len(short) > 0
}

// Restore removes the overrides and unblocks the archive, after the server has read its files. It
// records that this postmaster runs with overridden limits. It acts once for each postmaster,
// because the unit may call it late, when the daemon has blocked the archive again.
func (o Overrides) Restore(ctx context.Context) error {
	text, _ := o.dir.Read(datadir.SettingsFile)
	overridden := strings.Contains(string(text), Mark)
	if !overridden && !strings.Contains(string(text), autoconf.NoArchive) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := poll.Until(ctx, func() (bool, error) { return postmaster.Of(o.dir).First().Runs(), nil })
	if done, unknown := o.dir.Read(restoredFile); err == nil && unknown == nil && !overridden && string(done) == o.dir.StartedAs() {
		return nil
	}
	if err == nil && overridden {
		err = o.dir.Write(OverrideFile, o.dir.StartedAs())
	}
	if err := errors.Join(err, o.Write(nil), autoconf.In(o.dir).BlockArchive(false)); err != nil {
		return err
	}
	return o.dir.Write(restoredFile, o.dir.StartedAs())
}
