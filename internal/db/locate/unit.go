package locate

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/proc"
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
	return systemctl.Run(ctx, "show", "--property=LoadState,MainPID,Environment,ExecStart", "--", q.Keys.Unit)
}

// prefer keeps the names that fit, or all of them if none does.
func prefer(names []string, fits func(string) bool) []string {
	if !slices.ContainsFunc(names, fits) {
		return names
	}
	return slices.DeleteFunc(names, func(name string) bool { return !fits(name) })
}

const askWithin = 5 * time.Second

func ask(path string, args ...string) (string, error) {
	var out strings.Builder
	r, err := proc.Run(context.Background(), proc.Command{Path: path, Args: args, Env: proc.Env(), Stdout: &out, Timeout: askWithin})
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%s can't read the server's configuration: %s", filepath.Base(path), match(`^(?:.*(?:LOG|FATAL): +)?(.*)`, string(r.Output)))
	}
	return strings.TrimSpace(out.String()), err
}

// match returns the first group of a pattern in a text, or "".
func match(pattern, text string) string {
	return append(regexp.MustCompile(pattern).FindStringSubmatch(text), "", "")[1]
}

func number(text string, base int) uint16 {
	n, _ := strconv.ParseUint(text, base, 16)
	return uint16(n)
}
