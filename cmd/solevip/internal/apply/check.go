package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/api/outage"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/problem"
)

// checkResult is the output of "solevip check -o json".
type checkResult struct {
	OK       bool             `json:"ok"`
	Mistakes []config.Problem `json:"mistakes"`
	Warnings []config.Problem `json:"warnings"`
	TTLMS    int64            `json:"ttl_ms"`
}

// check uploads each node's files, and has the program that will read them check them there.
func (p *plan) check(ctx context.Context) error {
	var mu sync.Mutex
	results := map[*node]checkResult{}
	changing := slices.Concat(p.start, p.upgrade, p.reload, p.join)
	err := inParallel(filter(p.nodes, (*node).isConnected), func(n *node) error {
		staged, err := stage(ctx, n, p.changes[n])
		var result checkResult
		if err == nil && slices.Contains(changing, n) {
			result, err = checkFiles(ctx, n, staged)
		}
		if err == nil && slices.Contains(p.upgrade, n) && slices.Contains(p.reload, n) {
			if _, err = checkFiles(ctx, n, nil); err != nil { // the upgrade comes first
				err = hint.With(err, "nothing was changed. Apply the new files without --package first")
			}
		}
		var present checkResult
		if err == nil && slices.Contains(p.reload, n) && presentConfig(n).Ledger.TTL != p.dir.Config.Ledger.TTL {
			present, _ = checkFiles(ctx, n, nil) // only the node knows the default; its files may be wrong
		}
		mu.Lock()
		defer mu.Unlock()
		p.ttl = max(p.ttl, time.Duration(max(present.TTLMS, result.TTLMS))*time.Millisecond)
		p.ttlGrows = p.ttlGrows || present.OK && present.TTLMS < result.TTLMS
		p.staged[n], results[n] = staged, result
		return err
	})
	if err != nil {
		return err
	}
	p.ttl = max(p.ttl, p.dir.Config.Timing.TTL)
	for _, n := range p.nodes {
		for _, w := range results[n].Warnings {
			p.warn(w.String())
		}
	}
	if p.removes {
		if err := checkRemoval(p.cluster); err != nil {
			return err
		}
	}
	return p.checkOutage()
}

func (p *plan) warn(text string) {
	if !slices.Contains(p.warnings, text) {
		p.warnings = append(p.warnings, text)
	}
}

// checkFiles changes nothing in the node's directory, because the daemon picks up new certificates by
// itself. Only this one command sees the draft under that name.
func checkFiles(ctx context.Context, n *node, staged stagedFiles) (result checkResult, err error) {
	program, args := "solevip", []string{"check", "-o", "json", "--node", n.name}
	if n.offer.version != "" {
		program = unpackedProgram
	}
	if n.isRunning() {
		args = append(args, "--run-dir", app.DefaultRunDir)
	}
	inside := `mount --bind "$scratch/etc" ` + perm.ConfigDir + " && exec " + program + " " + problem.Command(args...)
	out, err := n.run(ctx, staged.draft()+`cd /
		if [ ! -d `+perm.ConfigDir+` ]; then mkdir -m 0750 `+perm.ConfigDir+`; trap 'rmdir `+perm.ConfigDir+`' EXIT; fi
		`+problem.Command("unshare", "--mount", "sh", "-c", inside))
	if unreadable := json.Unmarshal(out, &result); unreadable != nil {
		return result, fmt.Errorf("the files could not be checked: %w", errors.Join(err, unreadable))
	}
	if result.OK {
		return result, nil
	}
	var lines []string
	for _, mistake := range result.Mistakes {
		lines = append(lines, mistake.String())
	}
	return result, hint.With(fmt.Errorf("%s refuses the files:\n%s", n.name, strings.Join(lines, "\n")),
		"nothing was changed")
}

// checkOutage refuses files that take a group from its holder when no other member could take it.
func (p *plan) checkOutage() error {
	for _, n := range p.reload {
		change := outage.Change{Node: n.name, File: reload.Membership(p.dir.Config)}
		for _, m := range outage.Plan(*n.status, change, p.ttl) {
			g, stays := p.dir.Config.Group(m.Group.Name)
			switch {
			case m.Down && stays && !g.MayHold(n.name) && !p.force:
				return hint.With(fmt.Errorf("no node would hold %s: %s", g.Name, m.Why),
					"nothing was changed. Add the new member in one run, and take "+n.name+
						" out in another, or add --force")
			case !m.Group.Up || slices.Contains(change.File.Members(m.Group), n.name):
			case len(change.File.Members(m.Group)) > 0:
				p.warn(fmt.Sprintf("%s hands %s over, which interrupts its clients", n.name, m.Group.Name))
			default:
				p.warn(fmt.Sprintf("the group %s is removed, so its VIPs go down", m.Group.Name))
			}
		}
	}
	return nil
}
