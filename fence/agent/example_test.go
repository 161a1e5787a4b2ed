package agent_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/agent"
)

// This example switches an outlet off with a fence agent, and verifies that.
func Example() {
	dir, err := os.MkdirTemp("", "fence")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "fence_example")
	if err := os.WriteFile(path, []byte(program), 0o700); err != nil {
		log.Fatal(err)
	}

	// For an installed agent, pass its name instead of a path, such as "fence_apc".
	ctx := context.Background()
	metadata, err := agent.Read(ctx, path)
	if err != nil {
		log.Fatal(err)
	}
	device, err := agent.New(metadata, agent.Options{
		Values:  map[string]string{"plug": "4"},
		Secrets: map[string]string{"password": "secret"},
	})
	if err != nil {
		log.Fatal(err) // for example, an option that the metadata doesn't list
	}

	plan, err := fence.NewPlan([]fence.Level{{device}}, fence.Budgets{Call: 20 * time.Second, Proof: 30 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	guard := func() error { return nil } // an error here would stop the fence
	request := fence.Shot{Target: "db1", Node: "db2"}
	result := fence.Run(ctx, plan, request, guard, slog.New(slog.DiscardHandler))
	if result.Outcome != fence.Off {
		log.Fatal(result.Err)
	}
	fmt.Println("db1 is", result.Outcome)

	// Output:
	// db1 is off
}

// program stands in for a real agent. A file beside it represents the power switch.
const program = `#!/bin/sh
while IFS== read -r name value; do
	case $name in
	action) action=$value ;;
	plug)   plug=$value ;;
	esac
done
case $action in
metadata) echo '<resource-agent name="fence_example">
	<parameters>
		<parameter name="plug" required="1"><content type="string"/></parameter>
		<parameter name="password"><content type="string"/></parameter>
	</parameters>
	<actions><action name="off"/><action name="status"/></actions>
	</resource-agent>' ;;
off)    touch "$0.$plug.off" ;;
status) if [ -e "$0.$plug.off" ]; then exit 2; fi ;;
*)      exit 1 ;;
esac
`
