package raftnode

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func TestGreetSaysWhatKeepsNodesApart(t *testing.T) {
	c := onLoopback(t, true, "a", "b", "c")
	c.start("a")
	o := Options{Self: "b", Cluster: "orders", Peers: c.peers, TLS: c.tls["b"]}
	if err := Greet(t.Context(), o, "a"); err != nil {
		t.Error(err)
	}
	for _, row := range []struct {
		name   string
		change func(*Options)
		want   string
	}{
		{"another cluster", func(o *Options) { o.Cluster = "billing" }, `a is a node of cluster "orders", not of "billing"`},
		{"another authority", func(o *Options) { o.TLS = issue(t, "b")["b"] }, "unknown authority"},
	} {
		t.Run(row.name, func(t *testing.T) {
			o := o
			row.change(&o)
			if err := Greet(t.Context(), o, "a"); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
		})
	}
	c.stop("a")
	if err := Greet(t.Context(), o, "a"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a node that doesn't run: %v", err)
	}
}

func TestTryingADiskLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	before, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	d, err := TryDisk(dir)
	if errors.Is(err, errors.ErrUnsupported) {
		need.Missing(t, "needs a file system with O_TMPFILE")
	}
	if err != nil || d.Free == 0 || len(d.Commits) != 10 {
		t.Errorf("%+v, %v", d, err)
	}
	after, err := os.Stat(dir)
	if err != nil || !after.ModTime().Equal(before.ModTime()) {
		t.Errorf("the directory was changed: %v, %v", after, err)
	}
}
