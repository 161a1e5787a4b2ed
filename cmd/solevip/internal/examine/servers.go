package examine

import (
	"log/slog"

	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// MissingServers are the database servers that the next daemon would not find. A reload must not
// begin then: the former file may not lead to them any more either.
func MissingServers(file, node string, is reload.InForce, conf config.Config) (all config.Errors) {
	for _, g := range conf.Groups {
		if !is.Known || g.Database == nil || !g.MayHold(node) {
			continue
		}
		server, err := wire.ServerOf(g, is.RunDir, slog.New(slog.DiscardHandler))
		if err != nil {
			all = append(all, config.Problem{
				Code: problem.FileCannotReload, File: file, Key: "groups." + g.Name + ".database", Section: config.SectionDatabase,
				What: err.Error(), Hint: "correct that, and reload again",
			})
			continue
		}
		server.Stop()
	}
	return all
}
