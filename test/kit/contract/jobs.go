package contract

import (
	"context"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// jobsAreFresh begins under load, so that neither clients nor replication are taken for a job.
func jobsAreFresh(c *cluster) {
	list := func(m *member) []dbstate.Job {
		jobs, err := m.Jobs(c.ctx())
		c.must(m, "Jobs", err)
		return jobs
	}
	clients := c.load(c.primary)
	clients.more(10)
	for _, m := range []*member{c.primary, c.standby} {
		c.require(len(list(m)) == 0, "%s lists a job beside ordinary clients", m)
	}
	clients.stop()
	for _, pair := range [][2]*member{{c.primary, c.standby}, {c.standby, c.primary}} {
		m, other := pair[0], pair[1]
		dumping, end := context.WithCancel(c.ctx())
		defer end()
		c.must(m, "the start of a dump", m.BeginDump(dumping))
		c.await("Jobs lists the dump", func() (bool, any) {
			jobs := list(m)
			return len(jobs) == 1 && jobs[0].Kind == dbstate.DumpJob && jobs[0].Session != "", jobs
		})
		c.require(len(list(other)) == 0, "%s lists the dump of another server", other)
		end()
		c.await("Jobs leaves out a dump that has ended", func() (bool, any) {
			jobs := list(m)
			return len(jobs) == 0, jobs
		})
	}
}

// Repeat runs a statement in a new session again and again, until ctx or the server ends.
func Repeat(ctx context.Context, connect func(context.Context) (Session, error), statement string) error {
	s, err := connect(ctx)
	if err != nil {
		return err
	}
	go func() {
		defer s.Close()
		for s.Exec(ctx, statement) == nil {
			time.Sleep(time.Millisecond)
		}
	}()
	return nil
}
