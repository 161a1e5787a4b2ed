package kernelq

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

type aboutGroups []string

func (aboutGroups) Error() string { return "failed" }
func (a aboutGroups) ByGroup() map[string]error {
	parts := map[string]error{}
	for _, group := range a {
		parts[group] = a
	}
	return parts
}

func TestErrorOfABatchIsToldToWhomItConcerns(t *testing.T) {
	general := errors.New("netlink is gone")
	for _, tt := range []struct {
		name   string
		err    error
		failed bool
	}{
		{"none", nil, false},
		{"one that names nobody concerns all", general, true},
		{"one that could name somebody and names nobody concerns all", aboutGroups{}, true},
		{"one that names the group", aboutGroups{"mail", "db"}, true},
		{"one that names another", aboutGroups{"mail"}, false},
	} {
		if err := ErrorsOf(tt.err)("db"); (err != nil) != tt.failed {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

// losing is a kernel in which one group is lost right before an announcement.
type losing struct {
	Kernel
	announced int
}

func (l *losing) Announce(context.Context, ...string) error {
	l.announced++
	return aboutGroups{"mail"}
}

func TestGroupThatWasLostEndsNobodysAnnouncements(t *testing.T) {
	k := &losing{}
	New(k, slog.New(slog.DiscardHandler), nil).announce(t.Context(), []string{"db", "mail"}, 5)
	if k.announced != 5 {
		t.Errorf("announced %d times, want 5", k.announced)
	}
}

// counting is a kernel that counts how many groups come with each call.
type counting struct {
	Kernel
	calls []int
	takes time.Duration
}

func (c *counting) Bind(permits ...claim.Permit) error {
	c.calls = append(c.calls, len(permits))
	time.Sleep(c.takes)
	return nil
}

func TestManyGroupsAreBoundTogether(t *testing.T) {
	for _, tt := range []struct {
		name string
		add  func(*Queue, claim.Permit, func(error))
		want []int
	}{
		{"what is up already in one call, once the loop has asked for all", (*Queue).Extend, []int{100}},
		{"the first that come up need not wait for the last", (*Queue).Bind, []int{1, firstBatch, 99 - firstBatch}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := &counting{takes: time.Second}
				q := New(k, slog.New(slog.DiscardHandler), nil)
				ctx, cancel := context.WithCancel(t.Context())
				defer func() { cancel(); <-q.ended }()
				go q.Run(ctx)
				for range 100 {
					tt.add(q, claim.Permit{}, func(error) {})
					synctest.Wait()
				}
				q.Flush()
				synctest.Sleep(10 * time.Second)
				if !slices.Equal(k.calls, tt.want) {
					t.Errorf("calls for %v groups, want %v", k.calls, tt.want)
				}
			})
		})
	}
}

func TestKernelJobsAreBatchedInEachGroupsOrder(t *testing.T) {
	jobs := []job{
		{kind: unbindJob, group: "a"}, {kind: extendJob, group: "b"}, {kind: unbindJob, group: "c"},
		{kind: unbindJob, group: "b"}, {kind: extendJob, group: "d"},
	}
	got := ""
	for len(jobs) > 0 {
		var batch []job
		batch, jobs = nextBatch(jobs, len(jobs))
		for _, j := range batch {
			got += j.group
		}
		got += "|"
	}
	if want := "ac|bd|b|"; got != want {
		t.Errorf("batches %s, want %s", got, want)
	}
}
