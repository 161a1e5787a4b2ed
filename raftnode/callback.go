package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

// askCallBack asks a node to open a new connection to the caller, at the address in its own file.
// Existing connections prove nothing, because a firewall keeps those that are older than its rules.
const askCallBack = "call-back"

// Callback is the result of a peer's attempt to connect to this node.
type Callback struct {
	Error   string `json:"error,omitempty"`   // "": it connected
	Refused bool   `json:"refused,omitempty"` // nobody listens here, or a firewall rejects it
}

// CallBack asks a peer to connect to this node. With an error the peer didn't try.
func CallBack(ctx context.Context, o Options, peer string) (result Callback, err error) {
	c, err := dialOnce(ctx, o, peer)
	if err != nil {
		return result, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var reply wire.Reply
	if err = c.SetDeadline(time.Now().Add(3 * wire.GreetLimit)); err == nil {
		err = wire.Write(c, wire.Request{ID: 1, Ask: askCallBack}, wire.MaxRequest)
	}
	if err == nil {
		err = wire.Read(c, &reply, wire.MaxReply)
	}
	switch {
	case err != nil:
		return result, fmt.Errorf("request to %s: %w", peer, err)
	case reply.Code != wire.OK:
		return result, errors.New(reply.Text)
	}
	err = json.Unmarshal(reply.Body, &result)
	return result, err
}

// callbackOf converts the result of an attempt to the answer for the caller.
func callbackOf(err error) Callback {
	if err != nil {
		return Callback{Error: err.Error(), Refused: errors.Is(err, syscall.ECONNREFUSED)}
	}
	return Callback{}
}
