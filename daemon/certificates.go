package daemon

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// certificatePause is how often the certificates are looked at: a renewal ends its warning as soon.
const certificatePause = 5 * time.Second

// watchCertificates delivers how the certificates stand, and logs what is to be done about them: at
// once, and then every day.
func watchCertificates(ctx context.Context, read func() []api.Certificate, log *slog.Logger, deliver func([]api.Certificate)) {
	type line struct {
		text string
		at   time.Time
	}
	told := map[string]line{}
	tick := time.NewTicker(certificatePause)
	defer tick.Stop()
	for {
		found := read()
		for _, c := range found {
			now, was := time.Now(), told[c.Section]
			switch {
			case c.Warning == "":
				delete(told, c.Section)
			case c.Warning != was.text || now.Sub(was.at) >= 24*time.Hour:
				log.Warn(c.Warning, "section", c.Section)
				told[c.Section] = line{c.Warning, now}
			}
		}
		deliver(found)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// certificateProblems say what is to be done about a node's certificates.
func certificateProblems(node string, all []api.Certificate) (out []api.Problem) {
	for _, c := range all {
		if c.Warning != "" {
			p := cmp.Or(c.Problem, api.Problem{Code: problem.Other, What: c.Warning})
			p.Node, p.Device, p.What = node, c.Section, c.Section+": "+p.What
			out = append(out, p)
		}
	}
	return out
}
