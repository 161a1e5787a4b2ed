package database

import "github.com/solevip/solevip/internal/host/userspace"

// UnitNotes is the directory in which the servers' systemd units note a stop.
const UnitNotes = "/run/solevip-units"

// ForgetStopsAtStart has a soft reboot remove those notes, as any other reboot does. Otherwise its
// shutdown would count as an operator's stop.
func ForgetStopsAtStart() error { return userspace.RemoveAtStart(UnitNotes + "/*") }
