package main

import (
	"fmt"
	"io"

	"github.com/creack/pty"
	"github.com/rogpeppe/go-internal/testscript"
)

// atTerminal is the script command "terminal FILE ARGS...". It runs solevip with a terminal as its
// standard input and error, and types FILE there. What the terminal shows becomes stderr.
//
// testscript's ttyin closes its terminal without waiting for the reader, and so loses output on a
// busy machine.
func atTerminal(ts *testscript.TestScript, neg bool, args []string) {
	const endOfInput = "\x04"
	controller, terminal, err := pty.Open()
	ts.Check(err)
	defer controller.Close()
	defer terminal.Close()
	_, err = controller.WriteString(ts.ReadFile(args[0]) + endOfInput)
	ts.Check(err)

	shown := make(chan []byte, 1)
	go func() {
		text, _ := io.ReadAll(controller) // Linux ends the output of a closed terminal with EIO
		shown <- text
	}()
	err = ts.Exec("sh", append([]string{"-c", `exec solevip "$@" <"$0" 2>"$0"`, terminal.Name()}, args[1:]...)...)
	ts.Check(terminal.Close())

	fmt.Fprint(ts.Stdout(), ts.ReadFile("stdout"))
	fmt.Fprintf(ts.Stderr(), "%s", <-shown)
	if failed := err != nil; failed != neg {
		ts.Fatalf("solevip ended with error %v; want a failure: %v", err, neg)
	}
}
