package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// ErrDenied means that the leader refused a change, and that a retry is useless.
var ErrDenied = errors.New("refused")

// Result describes the membership after a change.
type Result struct {
	Voters  []string // node names
	Changed bool     // false if there was nothing to do
}

// Client takes an operator's changes to whichever node leads.
type Client struct {
	cfg    *nodeconf.Config
	state  *lifecycle.State
	mesh   *mesh.Mesh
	routes *routing.Table
	local  *Manager
}

// NewClient returns a client that uses local while this node leads.
func NewClient(cfg *nodeconf.Config, state *lifecycle.State, peers *mesh.Mesh, routes *routing.Table, local *Manager) *Client {
	return &Client{cfg: cfg, state: state, mesh: peers, routes: routes, local: local}
}

// Add gives a node of the file a vote, and returns when the node has it.
func (c *Client) Add(ctx context.Context, name string) (Result, error) {
	return c.askChange(ctx, changeRequest{Do: addNode, Node: name})
}

// Remove takes a node's vote away.
func (c *Client) Remove(ctx context.Context, name string) (Result, error) {
	return c.askChange(ctx, changeRequest{Do: removeNode, Node: name})
}

// askChange repeats a request until the change is done or denied.
func (c *Client) askChange(ctx context.Context, req changeRequest) (Result, error) {
	var result Result
	last := errors.New("no quorum: Raft has no leader")
	for ctx.Err() == nil {
		if err := c.state.Ended(); err != nil {
			return result, fmt.Errorf("%s node %s: %w", req.Do, req.Node, err)
		}
		leader, valid := c.routes.Leader()
		if leader != "" {
			got, err := c.changeAt(ctx, leader, req)
			result.Changed = result.Changed || got.Changed
			switch w, answered := errors.AsType[*wire.Error](err); {
			case err == nil && got.Done:
				result.Voters = got.Voters
				return result, nil
			case err == nil:
				last = fmt.Errorf("%s was added and is still catching up", req.Node)
			case answered && w.Code == wire.Denied:
				return result, fmt.Errorf("%s node %s: %w: %s", req.Do, req.Node, ErrDenied, w.Text)
			default:
				last = err
			}
		}
		wire.Pause(ctx, valid.Done(), c.cfg.Pace)
	}
	return result, fmt.Errorf("%s node %s: not done yet: %w", req.Do, req.Node, last)
}

func (c *Client) changeAt(ctx context.Context, leader string, req changeRequest) (got changeAnswer, err error) {
	if leader == c.cfg.Self {
		return c.local.change(ctx, req)
	}
	l := c.mesh.LinkToLeader(leader)
	if l == nil {
		return got, fmt.Errorf("the Raft leader %s is not in this node's configuration", leader)
	}
	ctx, cancel := context.WithTimeout(ctx, 8*c.cfg.Heartbeat)
	defer cancel()
	return got, l.Call(ctx, wire.AskMember, req, &got)
}
