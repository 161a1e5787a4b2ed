package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

// warnOfWork names the running work that a step may cut off, and returns it. The step's own request
// reports a daemon that doesn't answer, and one of release 0.5.0 knows no work.
func (f *client) warnOfWork(c *cobra.Command, s api.Status, r api.WorkRequest) []api.Work {
	if !slices.ContainsFunc(s.Groups, func(g api.Group) bool { return g.Database != nil }) {
		return nil
	}
	work, _ := f.api().RunningWork(c.Context(), r)
	for _, w := range work {
		fmt.Fprintf(c.ErrOrStderr(), "solevip: warning: %s; a switchover may cut that work off\n", w.Text())
	}
	return work
}

// confirmWork asks an operator at a terminal before work is cut off. A script goes on.
func (f *client) confirmWork(c *cobra.Command, work []api.Work, yes bool) error {
	if ok, err := cli.Confirm(c, yes || len(work) == 0 || !f.attended(c)); ok || err != nil {
		return err
	}
	return hint.With(errors.New("nothing was changed"), "try again when that work has ended, or add --yes")
}

// addWork warns of the work that each of the moves may cut off, and adds it to them.
func (f *client) addWork(c *cobra.Command, s api.Status, moves []movePreview) {
	for i, m := range moves {
		if groupIn(s, m.Group).Database != nil { // also for a refused move, which the work may cause
			moves[i].Work = f.warnOfWork(c, s, api.WorkRequest{Group: m.Group, To: m.To})
		}
	}
}
