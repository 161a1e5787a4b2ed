package webhook_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/webhook"
)

// This example switches off an outlet of a power strip that has an HTTP API, and verifies that.
func Example() {
	strip := startPowerStrip()
	defer strip.Close()

	device, err := webhook.New(webhook.Options{
		URL:     strip.URL + "/outlets/{target}/{action}",
		Status:  &webhook.Status{URL: strip.URL + "/outlets/{target}", Off: "power.on = false"},
		Timeout: 20 * time.Second,
	})
	if err != nil {
		log.Fatal(err)
	}

	plan, err := fence.NewPlan([]fence.Level{{device}}, fence.Budgets{Call: 20 * time.Second, Proof: 30 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	guard := func() error { return nil } // an error here would stop the fence
	request := fence.Shot{Target: "db1", Node: "db2"}
	result := fence.Run(context.Background(), plan, request, guard, slog.New(slog.DiscardHandler))
	if result.Outcome != fence.Off {
		log.Fatal(result.Err)
	}
	fmt.Println("db1 is", result.Outcome)

	// Output:
	// power strip: POST /outlets/db1/off
	// db1 is off
}

// startPowerStrip stands in for the real device.
func startPowerStrip() *httptest.Server {
	var off atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc("GET /outlets/db1", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"power": {"on": %t}}`, !off.Load())
	})
	mux.HandleFunc("POST /outlets/db1/off", func(_ http.ResponseWriter, r *http.Request) {
		fmt.Println("power strip:", r.Method, r.URL.Path)
		off.Store(true)
	})
	return httptest.NewServer(mux)
}
