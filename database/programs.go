package database

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/proc"
)

// withPrograms does a step whose programs start the server or write to its data, unless a killed
// program of such a step still exists. Its late write would spoil what this step makes.
func (k *Keeper) withPrograms(ctx context.Context, do func(context.Context) error) error {
	subject := "database of " + k.o.Group
	if stuck := proc.Stuck(subject); stuck != nil {
		return fmt.Errorf("killed %s of an earlier step hangs in the kernel; repair the disk or mount that it waits for, or reboot %s", stuck.Processes, k.o.Boot.Node)
	}
	defer k.gauge.Clear()
	return do(proc.For(gauge.With(ctx, &k.gauge), subject))
}
