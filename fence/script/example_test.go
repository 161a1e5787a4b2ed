package script_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/script"
)

// program stands in for a script that controls a real device. A file represents the power switch.
const program = `#!/bin/sh
switch="$1/$SOLEVIP_TARGET.off"
case $2 in
off)    touch "$switch" ;;
on)     rm -f "$switch" ;;
status) if [ -e "$switch" ]; then exit 2; fi ;;
*)      exit 1 ;;
esac
`

// This example switches a machine off with a shell script, and verifies that.
func Example() {
	dir, err := os.MkdirTemp("", "fence")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "power.sh")
	if err := os.WriteFile(path, []byte(program), 0o700); err != nil {
		log.Fatal(err)
	}

	device, err := script.New(script.Options{Path: path, Args: []string{dir}}) // the action follows Args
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
	// db1 is off
}
