//go:build linux

package systemd

import (
	"flag"
	"fmt"
	"runtime"

	"github.com/solevip/solevip/test/manual"
	"github.com/solevip/solevip/test/nspawn"
)

const databaseFlag = " --database mariadb"

var underLease = flag.Bool("systemd.lease", false, "set up the weeks' databases with --protection lease, and no fence device")

// protectDatabase types all the README's steps, and nothing else. Only db1 knows the application
// until then.
func (s *site) protectDatabase() {
	for _, machine := range append([]string{nspawn.Client}, s.nodes...) {
		s.run(machine, "if command -v go; then exit 1; fi")
	}
	s.run("db1", s.engine.createShop)
	steps := s.firstSteps(" --database " + string(s.engine.kind))
	if *underLease {
		steps = steps.UnderLease()
	}
	s.initAndInstall(steps)
	s.confirm(nspawn.Client, steps.Pair)
	s.client = startClient(s.lab, s.engine)
	before := s.awaitPair()
	if before.writer != "db1" {
		s.t.Fatalf("%s writes, but db1 had the data", before.writer)
	}
	s.t.Log(s.run(nspawn.Client, steps.Try))
	s.expectOneMove(before)
	if *underLease {
		s.run("db1", `solevip status -o json | grep '"protection_in_force": *"lease"'`)
	}
	if s.lab.ThreeMembers { // each device was tested from only one of the other members
		s.await("all fence devices count as verified", func() error {
			return s.onAll(s.nodes, "! solevip status | grep fence-device-unverified")
		})
	}
}

// firstSteps are the README's steps, or those of docs/install.md for three members, with other flags
// in place of the database.
func (s *site) firstSteps(flags string) manual.Steps {
	if s.lab.ThreeMembers {
		return manual.ThreeMembers(s.t, databaseFlag, flags)
	}
	return manual.README(s.t, databaseFlag, flags)
}

// followREADME does what it says for an address without a database.
func (s *site) followREADME() { s.followREADMEWith() }

// followREADMEWith replaces texts in the commands; changes are pairs of an old and a new one.
func (s *site) followREADMEWith(changes ...string) {
	steps := manual.README(s.t, append(changes, databaseFlag, "")...)
	s.initAndInstall(steps)
	s.await("the address is up", func() error { return s.onAll(s.nodes, "solevip status") })
	s.run(nspawn.Client, steps.Try)
}

func (s *site) initAndInstall(steps manual.Steps) {
	s.run(nspawn.Client, fmt.Sprintf("cp /mnt/solevip_test.deb solevip_test_%s.deb; sha256sum *.deb >SHA256SUMS", runtime.GOARCH)) // the download
	// apt-get would swallow the passwords that a person types after it has ended.
	s.run(nspawn.Client, fmt.Sprintf(`sudo() { command sudo "$@" </dev/null; }
		yes %s | {
%s
}`, nspawn.BMCPassword, steps.Init))
	s.slowDown()
	s.run(nspawn.Client, steps.Install)
}
