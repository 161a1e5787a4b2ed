package redfish_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/redfish"
)

// This example switches a machine off through its BMC, and verifies that.
func Example() {
	bmc := startBMC()
	defer bmc.Close()

	device, err := redfish.New(redfish.Options{
		Address:  bmc.Listener.Addr().String(),
		Username: "solevip",
		Password: "secret",
		// Most BMCs have a self-signed certificate, which its fingerprint identifies.
		Fingerprint: fmt.Sprintf("%x", sha256.Sum256(bmc.Certificate().Raw)),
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
	// BMC: {"ResetType":"ForceOff"}
	// db1 is off
}

// startBMC stands in for a real BMC with one system.
func startBMC() *httptest.Server {
	const system = "/redfish/v1/Systems/1"
	const reset = system + "/Actions/ComputerSystem.Reset"
	var power atomic.Value
	power.Store("On")

	mux := http.NewServeMux()
	mux.HandleFunc("GET /redfish/v1/Systems", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"Members": [{"@odata.id": %q}]}`, system)
	})
	mux.HandleFunc("GET "+system, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"PowerState": %q, "Actions": {"#ComputerSystem.Reset": {"target": %q}}}`, power.Load(), reset)
	})
	mux.HandleFunc("POST "+reset, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Printf("BMC: %s\n", body)
		power.Store("Off")
		w.WriteHeader(http.StatusNoContent)
	})
	return httptest.NewTLSServer(mux)
}
