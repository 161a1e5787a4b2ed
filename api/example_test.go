package api_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/solevip/solevip/api"
)

// This example reads the status, and moves each group that this node holds to another member.
func Example() {
	runDir, stop := startDaemon() // on a real node, this is "/run/solevip"
	defer stop()

	ctx := context.Background()
	client := api.NewClient(runDir)
	status, err := client.Status(ctx)
	if err != nil {
		log.Fatal(err) // wraps api.ErrNoDaemon if no daemon answers
	}
	for _, group := range status.Groups {
		fmt.Printf("%s is on %s\n", group.Name, group.Holder)
		if group.Holder != status.Node {
			continue
		}
		moved, err := client.Switchover(ctx, api.SwitchoverRequest{Group: group.Name})
		if err != nil {
			log.Fatal(err) // a refusal is an *api.Error
		}
		fmt.Printf("%s moved to %s, in epoch %d\n", moved.Group, moved.To, moved.Epoch)
	}

	// Output:
	// orders is on db1
	// orders moved to db2, in epoch 8
	// web is on db2
}

// startDaemon serves a fake node on a control socket. Your program's tests can do the same.
func startDaemon() (runDir string, stop func()) {
	runDir, err := os.MkdirTemp("", "solevip")
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("unix", api.Socket(runDir))
	if err != nil {
		log.Fatal(err)
	}
	server := &http.Server{Handler: api.Handler(fakeNode{})}
	go server.Serve(listener)
	return runDir, func() {
		server.Close()
		os.RemoveAll(runDir)
	}
}

// fakeNode implements only the two requests that the example sends.
type fakeNode struct{ api.Node }

func (fakeNode) Status(context.Context) (api.Status, error) {
	return api.Status{Node: "db1", Quorum: true, Groups: []api.Group{
		{Name: "orders", Holder: "db1", Epoch: 7, Held: true},
		{Name: "web", Holder: "db2", Epoch: 3, Held: true},
	}}, nil
}

func (fakeNode) Switchover(_ context.Context, r api.SwitchoverRequest) (api.SwitchoverAnswer, error) {
	return api.SwitchoverAnswer{Group: r.Group, From: "db1", To: "db2", Epoch: 8}, nil
}
