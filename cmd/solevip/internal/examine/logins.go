package examine

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/doctor"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/internal/problem"
)

// checkLogins compares what clients rely on between the members. It skips a server that is down or
// unknown to the daemon, and a member that doesn't answer, because other findings report those.
func (e *hostExam) checkLogins(ctx context.Context) []doctor.Finding {
	return slices.Concat(inParallel(ownGroups(e.conf, e.node), func(g config.Group) []doctor.Finding {
		i := slices.IndexFunc(e.status.Groups, func(s api.Group) bool {
			return s.Name == g.Name && s.Database != nil && s.Database.Server != nil && s.Database.Server.Up
		})
		// Before db init nobody knows which server the clients use, and so which files must stay.
		if i < 0 || g.Database == nil || e.status.Groups[i].Database.Primary == "" {
			return nil
		}
		server, err := databases.LocalDriver(g, e.paths.RunDir, slog.New(slog.DiscardHandler))
		if err != nil {
			return judgeLogins(logincheck.Group{Name: g.Name}, err)
		}
		defer server.Stop()
		group, err := databases.Logins(ctx, e.conf, e.node, g, server)
		group.Primary = e.status.Groups[i].Database.Primary
		return judgeLogins(group, err)
	})...)
}

// judgeLogins finds no more than warnings: many clients verify nothing, and fail over all the same.
func judgeLogins(g logincheck.Group, err error) (out []doctor.Finding) {
	about := "clients of " + g.Name
	if err != nil {
		out = append(out, doctor.Finding{Level: doctor.Unknown, Code: problem.NotChecked, About: about,
			What: "can't read what clients need to log in here: " + firstLineOf(err), Remedy: "run as root"})
	}
	for _, w := range g.Compare(time.Now()) {
		level := doctor.Warning
		p := api.Problem{Code: w.Code, Node: w.Node, What: w.What, Remedy: w.Remedy, Command: w.Command}
		if w.Code == problem.NotChecked {
			level = doctor.Unknown
		}
		if w.Command != "" {
			p.RunOn = w.Node
		}
		out = append(out, doctor.Of(level, about, p))
	}
	var nodes []string
	for _, m := range g.Members {
		nodes = append(nodes, m.Node)
	}
	if len(out) == 0 && len(nodes) > 1 {
		what := "certificates and keys allow the same logins on " + strings.Join(nodes, ", ")
		out = append(out, doctor.Finding{Level: doctor.OK, About: about, What: what})
	}
	if g.CachesLogins() {
		out = append(out, doctor.Finding{Level: doctor.OK, About: about, What: logincheck.CacheAdvice})
	}
	return out
}
