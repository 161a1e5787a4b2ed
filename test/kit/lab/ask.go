package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/api"
)

// Ask runs solevip's client on a machine, as an operator who is logged in there, and returns what
// it prints. The error has its exit code (errors.As with *exec.ExitError) and what it says.
func (l *Lab) Ask(ctx context.Context, node, input string, args ...string) (string, error) {
	if err := l.known(node); err != nil {
		return "", err
	}
	if l.isGuest(node) {
		return l.runInGuest(ctx, node, input, append([]string{filepath.Base(l.Binary)}, args...))
	}
	cmd := exec.CommandContext(ctx, l.Binary, append(args, "--run-dir", l.RunDir(node))...)
	var out, talk bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &talk
	// The client's process isn't in the machine's namespace: a frozen or killed machine has other
	// processes than the one that asks.
	if err := cmd.Run(); err != nil {
		said := strings.TrimSpace(talk.String())
		return out.String(), fmt.Errorf("solevip %s on %s: %w: %s", args[0], node, err, said)
	}
	return out.String(), nil
}

// Status is what the daemon of a machine says about the cluster. The judge never asks it; tests
// compare its words with what the judge saw.
func (l *Lab) Status(ctx context.Context, node string) (api.Status, error) {
	var s api.Status
	out, err := l.Ask(ctx, node, "", "status", "-o", "json")
	if out == "" {
		return s, errors.Join(err, fmt.Errorf("status of %s: nothing was printed", node))
	}
	// The exit code tells how the cluster is, and an answer comes with each of them.
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		return s, fmt.Errorf("status of %s: %w in %q", node, err, out)
	}
	return s, nil
}

// AwaitStatus waits until the daemon of a machine says something in particular.
func (l *Lab) AwaitStatus(ctx context.Context, node string, says func(api.Status) bool) (api.Status, error) {
	var last api.Status
	var lastErr error
	status := l.Status
	err := pollEvery(ctx, l.statusInterval(), func() bool {
		last, lastErr = status(ctx, node)
		if !l.Virtual() {
			status = l.statusBySocket // repeating the command would keep a processor busy
		}
		return lastErr == nil && says(last)
	})
	if err != nil {
		return last, errors.Join(fmt.Errorf("await status of %s (now: %+v): %w", node, last, err), lastErr)
	}
	return last, nil
}

// clients has an [api.Client] for each run directory, so that their connections are used again.
var clients sync.Map

// statusBySocket is [Lab.Status] without a process.
func (l *Lab) statusBySocket(ctx context.Context, node string) (api.Status, error) {
	client, _ := clients.LoadOrStore(l.RunDir(node), api.NewClient(l.RunDir(node)))
	s, err := client.(*api.Client).Status(ctx)
	if err != nil {
		return s, fmt.Errorf("status of %s: %w", node, err)
	}
	return s, nil
}

// statusInterval is long for guests, where starting the client takes much of the processor's time.
func (l *Lab) statusInterval() time.Duration {
	if l.Virtual() {
		return 2 * time.Second
	}
	return max(l.StatusInterval, 20*time.Millisecond)
}

// GroupOf is the lab's one group in a status.
func GroupOf(s api.Status) api.Group {
	for _, g := range s.Groups {
		if g.Name == groupName {
			return g
		}
	}
	return api.Group{}
}

// Switchover moves the VIP to a member, as planned.
func (l *Lab) Switchover(ctx context.Context, to string) error {
	l.tell(to, "switch over to "+to)
	_, err := l.Ask(ctx, to, "", "switchover", groupName, "--to", to)
	return err
}
