package examine

import (
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/internal/problem"
)

// checkVersions names this node's database servers whose major version is untested.
func (e *hostExam) checkVersions() (out []doctor.Finding) {
	for _, s := range e.status.Groups {
		g, _ := e.conf.Group(s.Name)
		if g.Database == nil || s.Database == nil || s.Database.Server == nil {
			continue
		}
		kind, _ := dbkind.Lookup(g.Database.Kind) // the configuration is valid
		if warning, remedy := kind.Untested(s.Database.Server.Version); warning != "" {
			out = append(out, doctor.Finding{
				Level: doctor.Warning, Code: problem.VersionUntested, About: "database of " + g.Name,
				What: warning, Remedy: remedy,
			})
		}
	}
	return out
}
