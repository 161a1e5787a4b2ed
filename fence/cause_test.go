package fence_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/fence/ipmi"
	"github.com/solevip/solevip/fence/redfish"
	"github.com/solevip/solevip/fence/script"
	"github.com/solevip/solevip/fence/webhook"
	"github.com/solevip/solevip/internal/problem"
)

func built[T any](made T, err error) T {
	if err != nil {
		panic(err)
	}
	return made
}

func TestACheckOfARealDeviceHasItsCode(t *testing.T) {
	answer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(map[string]int{"/login": 401, "/missing": 404, "/odd": 200, "/redfish/v1/Systems": 404}[r.URL.Path])
	})
	plain, secure, gone := httptest.NewServer(answer), httptest.NewUnstartedServer(answer), httptest.NewServer(answer)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer plain.Close()
	defer secure.Close()
	gone.Close()
	hook := func(url string) fence.Device {
		return built(webhook.New(webhook.Options{URL: url, Status: &webhook.Status{URL: url, Off: "power=off"}}))
	}
	program := func(text string, mode os.FileMode) fence.Device {
		path := filepath.Join(t.TempDir(), "pdu")
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), mode); err != nil {
			t.Fatal(err)
		}
		return built(script.New(script.Options{Path: path}))
	}
	for _, row := range []struct {
		device fence.Device
		want   problem.Code
		says   string
	}{
		{hook(plain.URL + "/login"), problem.FenceLoginRefused, "wrong user name"},
		{hook(plain.URL + "/missing"), problem.FenceRequestRefused, "answer 404"},
		{hook(plain.URL + "/odd"), problem.FenceUnclear, "the device reports an unknown power state"},
		{hook(secure.URL + "/odd"), problem.FenceUntrusted, "the device's certificate"},
		{hook(gone.URL), problem.FenceNoAnswer, "no answer"},
		{built(redfish.New(redfish.Options{Address: secure.Listener.Addr().String(), Username: "u", Password: "p"})), problem.FenceUntrusted, "the device's certificate"},
		{program("echo no answer; exit 1", 0o700), problem.FenceProgramFailed, "exit status 1: no answer"}, // its words are not ours
		{program("exit 0", 0o600), problem.FenceUnusable, ""},
	} {
		plan := built(fence.NewPlan([]fence.Level{{row.device}}, fence.Budgets{}))
		got := fence.FaultCauses(fence.Check(t.Context(), plan, fence.Shot{Target: "a"})).First()
		if got.Code != row.want || !strings.HasPrefix(got.What, row.says) || got.Device != row.device.Name() || got.Remedy("a") == "" {
			t.Errorf("%s: %#v, want %s", row.device.Name(), got, row.want)
		}
	}
}

// stubborn stays on, and fails as it is told to.
type stubborn struct {
	name        string
	status, off error
}

func (s *stubborn) Name() string { return s.name }

func (s *stubborn) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	return fence.PowerOn, s.status
}

func (s *stubborn) Off(context.Context, fence.Shot) error { return s.off }

func TestEachLevelOfAFailedFenceHasItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plan := built(fence.NewPlan([]fence.Level{
			{&stubborn{name: "well"}, &stubborn{name: "dead", status: ipmi.ErrUnreachable}},
			{&stubborn{name: "read-only", off: fmt.Errorf("%w: as user", ipmi.ErrAuth)}},
			{&stubborn{name: "deaf", off: ipmi.ErrUnreachable}},
			{&stubborn{name: "stuck"}},
			{&stubborn{name: "odd; level 9: x", status: errors.New("has no free session")}},
		}, fence.Budgets{}))
		run := func(guard error) []fence.Cause {
			return fence.Run(t.Context(), plan, fence.Shot{Target: "a"}, func() error { return guard }, slog.New(slog.DiscardHandler)).Causes.All()
		}
		want := []fence.Cause{
			{Level: 1, Device: "dead", Code: problem.FenceNoAnswer, What: "no answer"},
			{Level: 2, Device: "read-only", Code: problem.FenceLoginRefused, What: "wrong user name, password or rights"},
			{Level: 3, Device: "deaf", Code: problem.FenceStillOn, What: "the power is still on"},
			{Level: 4, Device: "stuck", Code: problem.FenceStillOn, What: "the power is still on"},
			{Level: 5, Device: "odd; level 9: x", Code: problem.FenceDeviceError, What: "has no free session"},
		}
		if got := run(nil); !slices.Equal(got, want) {
			t.Errorf("got %#v", got)
		}
		if got := run(errors.New("the lease ran out")); len(got) != 2 || got[1].Code != problem.FenceCalledOff {
			t.Errorf("without the right to fence: %#v", got)
		}
	})
}
