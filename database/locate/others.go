package locate

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/problem"
)

// Other is a further PostgreSQL cluster that runs, or starts at boot. A major upgrade leaves one.
type Other struct {
	Unit string
	Port uint16 // zero if its configuration can't be read
	Runs bool
}

// Others lists the clusters beside that of a unit. It runs no program on a machine with one cluster.
func Others(unit string) (all []Other) {
	for _, other := range clusters(Query{}) {
		if other == unit {
			continue
		}
		properties, _ := showUnit(Query{Keys: Place{Unit: other}, Within: askWithin})
		pid, _ := strconv.Atoi(match(`(?m)^MainPID=(.*)`, properties))
		if at, listens := running(pid, Place{}); listens {
			all = append(all, Other{Unit: other, Port: at.Port, Runs: true})
		} else if startsAtBoot(other, properties) {
			all = append(all, Other{Unit: other, Port: configuredPort(other, properties)})
		}
	}
	return all
}

// startsAtBoot reads Debian's start.conf as its generator will at the next boot.
func startsAtBoot(unit, properties string) bool {
	automatic := false
	if dir := DebianConfig(unit); dir != "" {
		start, _ := confine.ReadConfig(filepath.Join(dir, "start.conf"))
		automatic = match(`(?m)^\s*(manual|disabled)\b`, string(start)) == ""
	}
	enabled := match(`(?m)^UnitFileState=(.*)`, properties) == "enabled"
	return match(`(?m)^LoadState=(.*)`, properties) == "loaded" && (automatic || enabled)
}

// configuredPort asks the unit's own program, because that of another version may refuse the files.
func configuredPort(unit, properties string) uint16 {
	p, _ := cluster(unit, properties)
	port := match(`(?:\bPGPORT=| -p ?)(\d+)`, properties)
	if as, err := confine.RunnerOf(unitUser(properties)); err == nil && port == "" && DebianConfig(unit) == "" {
		program := filepath.Join(filepath.Dir(match(`\bpath=(/\S+)`, properties)), "postgres")
		if filepath.IsAbs(program) {
			port, _ = ask(as, program, "-C", "port", "-D", p.Data)
		}
	}
	return cmp.Or(p.Port, number(port, 10))
}

// Problem says what the cluster means for the group's server, if anything. That server is managed if
// its unit has solevip's drop-in.
func (o Other) Problem(own Place, up, managed bool) (_ dbstate.Problem, matters bool) {
	major := func(unit string) uint16 { return number(match(`^postgresql[@-](\d+)`, unit), 10) }
	newer, older, samePort := major(o.Unit) > major(own.Unit), major(o.Unit) < major(own.Unit), o.Port == own.Port
	if o.Runs && !up && !managed && (newer || samePort && !older) {
		return dbstate.Problem{
			Code: problem.ServerNotFound, Text: fmt.Sprintf("%s runs in place of %s", o.Unit, own.Unit), Warns: true,
			Remedy: "after an upgrade, name the new server in database.unit, then", Command: problem.Solevip("reload"),
		}, true
	}
	p := dbstate.Problem{
		Code: problem.DatabaseUnit, Warns: true, Remedy: "give that server another port, or turn it off",
		Text: fmt.Sprintf("%s also starts at boot, and may take port %d from %s", o.Unit, o.Port, own.Unit),
	}
	if o.Runs && !up {
		p.Code, p.Text = problem.ServerDown, fmt.Sprintf("%s has port %d, so %s can't start", o.Unit, o.Port, own.Unit)
	}
	switch {
	case newer: // it may have the only usable data
		p.Remedy = `give that server another port, or see "A major upgrade" in docs/postgresql.md`
	case DebianConfig(o.Unit) != "": // Debian starts a cluster that is only disabled
		// With mask --now, systemd would forget the unit's ExecStop, and kill a server that has clients.
		p.Command = "systemctl stop " + o.Unit + " && systemctl mask " + o.Unit
	default:
		p.Command = "systemctl disable --now " + o.Unit
	}
	return p, samePort && !(o.Runs && up) // two that run listen on different addresses
}
