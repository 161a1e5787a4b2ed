package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/aged"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"solevip": main, "answering": answering, "scrape": scrape, "age": grow, "get": get, "crowd": crowd})
}

// grow has a certificate end so many days from now: age PKI FILE DAYS. With PKI alone, it makes
// that authority a company's, whose dates count.
func grow() {
	if len(os.Args) == 2 {
		must(aged.Company(os.Args[1]))
		return
	}
	days, err := strconv.Atoi(os.Args[3])
	must(err)
	must(aged.Certificate(os.Args[1], os.Args[2], time.Now().Add(time.Duration(days)*24*time.Hour+time.Hour)))
}

// wantCode runs the command and wants one of its exit codes: code N ARGS...
// A command that only reports must also fit a terminal of 80 columns.
func wantCode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 1 {
		ts.Fatalf("usage: code N ARGS...")
	}
	if isReport(args[1:]) {
		_, _ = runAtNarrowTerminal(ts, args[1:]) // the second run's exit code counts
	}
	wantCodeOf(ts, args[0], "solevip", args[1:]...)
}

func wantCodeOf(ts *testscript.TestScript, want, program string, args ...string) {
	checkCode(ts, want, ts.Exec(program, args...))
}

func checkCode(ts *testscript.TestScript, want string, err error) {
	got := "0"
	if failed, ok := errors.AsType[interface {
		error
		ExitCode() int
	}](err); ok {
		got = string(rune('0' + failed.ExitCode()))
	}
	if got != want {
		ts.Fatalf("exit code %s (%v), want %s", got, err, want)
	}
}

// answering is a node that answers as a script tells it, at the control socket of $RUN: with the status in
// its first argument's file, with an empty answer at the paths that follow, and with refusals to everything else.
func answering() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir := os.Getenv("RUN")
	file, err := os.ReadFile(os.Args[1])
	must(err)
	l, err := net.Listen("unix", filepath.Join(dir, "new.sock"))
	must(err)
	must(os.Rename(filepath.Join(dir, "new.sock"), api.Socket(dir)))
	mux := http.NewServeMux()
	status := func(w http.ResponseWriter, _ *http.Request) { w.Write(file) }
	mux.HandleFunc("GET /v1/status", status)
	mux.HandleFunc("GET /v1/watch", status) // and then it ends
	for _, path := range os.Args[2:] {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) })
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusConflict)
		w.Write([]byte(`{"error": "refused: ` + r.URL.Path + `", "hint": "try something else"}`))
	})
	s := &http.Server{Handler: mux}
	context.AfterFunc(ctx, func() { s.Close() })
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		must(err)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// waitSocket waits until the control socket of $RUN is there.
func waitSocket(ts *testscript.TestScript, _ bool, _ []string) {
	for range attempts {
		if _, err := os.Stat(api.Socket(ts.Getenv("RUN"))); err == nil {
			return
		}
	}
	ts.Fatalf("nothing answers at %s", api.Socket(ts.Getenv("RUN")))
}
