package ipmi_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi"
)

// This example switches a machine off through its BMC, and verifies that. It needs a real BMC.
func Example() {
	device, err := ipmi.New(ipmi.Options{
		Address:  "192.0.2.21",
		Username: "solevip",
		Password: os.Getenv("BMC_PASSWORD"),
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
}

// New checks the options without contacting the BMC, so it also serves to validate a configuration.
func ExampleNew() {
	options := ipmi.Options{Address: "192.0.2.21", Username: "solevip", Password: "secret"}
	device, err := ipmi.New(options)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(device.Name())

	options.Ciphers = []int{0} // this cipher suite has no authentication
	_, err = ipmi.New(options)
	fmt.Println("refused:", err != nil)

	// Output:
	// ipmi 192.0.2.21
	// refused: true
}
