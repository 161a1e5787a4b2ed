package locate

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/host/systemctl"
)

var root = "/" // of the packages' files; tests change it

// unit chooses among the installed servers. Which of them runs doesn't count, because the group's
// own may be down.
func (k Kind) unit(q Query, recorded string) (string, error) {
	if q.Keys.Unit != "" {
		return strings.TrimSuffix(q.Keys.Unit, ".service") + ".service", nil
	}
	hasDropIn := func(u string) bool { // the oldest drop-ins name no group
		text, err := os.ReadFile(filepath.Join(root, "etc/systemd/system", u+".d/solevip.conf"))
		return err == nil && cmp.Or(match(` db leave (\S+)`, string(text)), q.Group) == q.Group
	}
	isRecorded := func(u string) bool { return u == recorded && !q.Afresh }
	units := prefer(prefer(k.units(q), hasDropIn), isRecorded)
	if len(units) > 1 {
		return "", fmt.Errorf("there are several servers (%s): name one in database.unit", strings.Join(units, ", "))
	}
	return units[0], nil
}

// showUnit returns the properties that locate a unit's server, as lines of NAME=VALUE.
func showUnit(q Query) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(q.Within, time.Minute))
	defer cancel()
	const properties = "--property=LoadState,UnitFileState,MainPID,User,Environment,ExecStart"
	return systemctl.Run(ctx, "show", properties, "--", q.Keys.Unit)
}

// prefer keeps the names that fit, or all of them if none does.
func prefer(names []string, fits func(string) bool) []string {
	if !slices.ContainsFunc(names, fits) {
		return names
	}
	return slices.DeleteFunc(names, func(name string) bool { return !fits(name) })
}
