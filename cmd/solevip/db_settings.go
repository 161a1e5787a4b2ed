package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/drift"
)

// compareWithin bounds the comparison of two servers' settings.
const compareWithin = 20 * time.Second

// alignment is the comparison of this node's server with the writer's.
type alignment struct {
	conf                 config.Config
	group, node, primary string
	keep                 bool // this server's own values stay
	talk                 io.Writer
}

// plan returns the steps that take the writer's settings over, and a note for each difference.
func (a alignment) plan(ctx context.Context, server database.Installer) (steps []database.Step, notes []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, compareWithin)
	defer cancel()
	own, err := server.Settings(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("settings of this server: %w", err)
	}
	theirs, err := databases.SettingsOf(ctx, a.conf, a.node, a.primary, a.group)
	if err != nil { // the primary may still be able to give a copy
		return nil, []string{fmt.Sprintf("settings and access rules were not compared with those of %s; compare them yourself: %v", a.primary, err)}, nil
	}
	differences := drift.Compare(drift.Server{Node: a.node, Settings: own}, drift.Server{Node: a.primary, Settings: theirs})
	var adoption database.Adoption
	if !a.keep && len(differences) > 0 {
		var wanted []database.Setting
		for _, d := range differences {
			wanted = append(wanted, d.There) // the server leaves out one without a name
		}
		if adoption, err = server.PlanAdoption(ctx, wanted); err != nil {
			return nil, nil, fmt.Errorf("settings of %s: %w", a.primary, err)
		}
	}
	for _, d := range differences {
		notes = append(notes, d.String()+"; "+a.outcome(d, adoption.Manual[d.There.Name]))
	}
	for n, step := range adoption.Steps {
		adoption.Steps[n].Do = func(ctx context.Context) error {
			clear(adoption.Manual)
			err := step.Do(ctx)
			for name, why := range adoption.Manual {
				fmt.Fprintf(a.talk, "  %s was NOT copied: %s\n", name, why)
			}
			return err
		}
	}
	return adoption.Steps, notes, nil
}

// outcome says what becomes of a difference.
func (a alignment) outcome(d drift.Difference, manual string) string {
	switch {
	case a.keep:
		return "left unchanged because of --keep-settings"
	case d.There.Name == "":
		return "left unchanged: remove it here, or set it on " + a.primary
	case manual != "":
		return "NOT copied: " + manual
	}
	return "will be copied from " + a.primary + ", unless you pass --keep-settings"
}
