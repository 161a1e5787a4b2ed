package keyrules

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/config"
)

// TestSharedTellsWhatNodesMustHaveAlike changes the example, one thing at a time, and looks at which keys differ then. What may
// differ from node to node changes none.
func TestSharedTellsWhatNodesMustHaveAlike(t *testing.T) {
	const instance = "      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}"
	read := func(with string) map[string]string {
		t.Helper()
		text := strings.Replace(string(config.Example), instance, with, 1)
		if with != instance && text == string(config.Example) {
			t.Fatal("the example has another instance")
		}
		c, err := config.Parse("c.yaml", []byte(text), config.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return Shared(c)
	}
	was := read(instance)
	for name, tt := range map[string]struct {
		with   string
		differ bool
	}{
		"another interface":   {"      - {interface: ens3, vrid: 50, addresses: [10.0.0.100/24]}", false},
		"another address":     {"      - {interface: eth0, vrid: 50, addresses: [10.0.0.101/24]}", true},
		"an excluded address": {"      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24], excluded: [10.0.0.9/24]}", true},
		"accept mode":         {"      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24], accept_mode: false}", true},
		"a virtual MAC":       {"      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24], virtual_mac: true}", true},
		"a route":             {"      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24], routes: [{to: 10.9.0.0/16, via: 10.0.0.1}]}", true},
		"a rule":              {"      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24], rules: [{from: 10.0.0.100/32, table: 100, priority: 100}]}", true},
		"more patience":       {"      - {interface: eth0, vrid: 50, addresses: [10.0.0.100/24], down_timer_adverts: 5}", true},
	} {
		t.Run(name, func(t *testing.T) {
			var differ []string
			for k, v := range read(tt.with) {
				if was[k] != v {
					differ = append(differ, k)
				}
			}
			want := "groups.mysql.instances.1"
			if tt.differ && strings.Join(differ, " ") != want || !tt.differ && len(differ) > 0 {
				t.Errorf("differs: %q; want %s: %t", differ, want, tt.differ)
			}
		})
	}
}

// Releases up to 0.4.0 have one delay for a group, and compare this text.
func TestEqualDelaysAreComparedAsOne(t *testing.T) {
	for want, delays := range map[string]map[string]time.Duration{
		"true 0s":     nil,
		"true 10s":    {"a": 10 * time.Second, "b": 10 * time.Second},
		"true 10s 0s": {"a": 10 * time.Second, "b": 0},
	} {
		g := config.Group{Name: "g", Members: []string{"b", "a"}, Preempt: true, PreemptDelays: delays}
		if got := Shared(config.Config{Groups: []config.Group{g}})["groups.g.preempt"]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
