package examine

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/input"
	"github.com/solevip/solevip/internal/problem"
)

// Misdirected are the fence devices that cut another node than the file says, as the daemon that runs
// here found. It knows that only of what is written as in the file that it runs with.
func Misdirected(ctx context.Context, file string, is reload.InForce) (all []config.Problem) {
	if !is.Known || input.IsSpecial(file) { // a pipe cannot be read again
		return nil
	}
	text, errFile := config.Read(file)
	next, errParse := config.Parse(file, text, config.Options{})
	status, errStatus := api.NewClient(is.RunDir).Status(ctx)
	if errors.Join(errFile, errParse, errStatus) != nil {
		return nil
	}
	for _, n := range status.Nodes {
		was, _ := is.Conf.FencingOf(n.Name)
		if will, _ := next.FencingOf(n.Name); !reflect.DeepEqual(was, will) {
			continue
		}
		for _, p := range n.FencePaths {
			if p.Cuts != "" {
				all = append(all, config.Problem{
					Code: problem.FileMistake, Section: "fencing",
					File: file, Key: "fencing." + n.Name, What: fmt.Sprintf("%s cuts %s, not %s", p.Device, p.Cuts, n.Name), Hint: "correct its address",
				})
			}
		}
	}
	return all
}
