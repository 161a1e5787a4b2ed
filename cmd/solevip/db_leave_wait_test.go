package main

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

func TestAStopWaitsOnlyForASwitchoverThatCanEnd(t *testing.T) {
	for name, row := range map[string]struct {
		quorum  bool
		group   api.Group
		givesUp bool
	}{
		"the server still has the VIP":  {false, api.Group{Holder: "db1", Role: "holder"}, false},
		"the server is being demoted":   {false, api.Group{Holder: "db1", ReasonCode: problem.ReasonStopping}, false},
		"the standby is being promoted": {true, api.Group{Holder: "db2"}, false},
		"the standby has gone":          {true, api.Group{}, true},
		"the quorum has gone":           {false, api.Group{Holder: "db2"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), handOverTime)
				defer cancel()
				row.group.Name = "orders"
				err := awaitNoSuccessor(ctx, func(context.Context) (api.Status, error) {
					return api.Status{Node: "db1", Quorum: row.quorum, Groups: []api.Group{row.group}}, nil
				}, "orders")
				if errors.Is(err, errNoSuccessor) != row.givesUp {
					t.Errorf("the wait ended with: %v", err)
				}
			})
		})
	}
}
