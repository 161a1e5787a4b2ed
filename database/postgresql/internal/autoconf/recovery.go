package autoconf

import (
	"slices"
	"strings"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
)

// NoTarget are the defaults with which a standby replays all WAL.
var NoTarget = []Setting{
	{"recovery_target", ""}, {"recovery_target_lsn", ""}, {"recovery_target_name", ""},
	{"recovery_target_time", ""}, {"recovery_target_xid", ""}, {"recovery_target_timeline", "latest"},
}

// PauseAtTarget makes the server replay only the operator's archive, and stay read-only at the
// target. It removes the lines by which solevip may have overridden an earlier target.
func (f File) PauseAtTarget() error {
	if err := f.Configure(Set("primary_conninfo", ""), Set("primary_slot_name", ""), Set("recovery_target_action", "pause")); err != nil {
		return err
	}
	return f.remove(func(line string) bool {
		return slices.ContainsFunc(NoTarget, func(s Setting) bool { return line == s.Line()+"\n" })
	})
}

// RemoveTarget removes the recovery target and its options.
func (f File) RemoveTarget() error {
	return f.remove(func(line string) bool { return strings.HasPrefix(nameIn(line), "recovery_target") })
}

func (f File) remove(drop func(line string) bool) error {
	text, err := f.dir.Read(datadir.SettingsFile)
	if err != nil {
		return err
	}
	return f.dir.Write(datadir.SettingsFile, Without(string(text), drop))
}
