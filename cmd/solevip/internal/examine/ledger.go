package examine

import (
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/doctor"
	"github.com/solevip/solevip/internal/problem"
)

// OtherLedger warns that a file names another ledger than the one that a state directory belongs
// to. It is no mistake: the file of a move does so.
func OtherLedger(file, stateDir string, conf config.Config) config.Errors {
	if !conf.Protected() {
		return nil
	}
	note, err := lineage.Read(stateDir)
	if err != nil {
		return nil // the directory is root's
	}
	doubt := lineage.Check(stateDir, note, lineage.PlaceOf(conf))
	if doubt == nil || !doubt.Certain() {
		return nil
	}
	p := config.Problem{Code: problem.OtherLedger, File: file, Key: "ledger", Section: "ledger", What: doubt.What(), Hint: doubt.Remedy()}
	if note.Seal != "" {
		p.Hint = "finish the move: solevip ledger import with this file, then restart the daemons, holders last"
	}
	return config.Errors{p}
}

// lookAtLedger finds a file whose ledger the next daemon would refuse.
func (e *exam) lookAtLedger() (found []doctor.Finding) {
	if e.status.OtherLedger { // the daemon has said it
		return nil
	}
	for _, p := range OtherLedger(e.Flags.Config, e.Flags.StateDir, e.Conf) {
		found = append(found, doctor.Finding{Level: doctor.Problem, Code: p.Code, About: "ledger", What: p.What, Remedy: p.Hint})
	}
	return found
}
