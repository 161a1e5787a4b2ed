package network

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
)

// A link-local address is virtual on its own link; on another, adverts may come from the same one.
func TestVirtualAddressesOfALink(t *testing.T) {
	instance := func(link string, addresses ...string) config.Instance {
		in := config.Instance{Interface: map[string]string{"a": link}}
		for _, a := range addresses {
			in.Addresses = append(in.Addresses, config.Address{Prefix: netip.MustParsePrefix(a)})
		}
		return in
	}
	conf := config.Config{Groups: []config.Group{
		{Instances: []config.Instance{instance("eth0", "fe80::1/64", "fd00::1/64")}},
		{Instances: []config.Instance{instance("eth1", "fe80::2/64", "fd01::1/64")}},
	}}
	w := NewSockets(startup.Offline(conf, "a", app.Paths{}))
	got := w.Options(conf.Groups[0], conf.Groups[0].Instances[0]).Virtual
	want := []netip.Addr{netip.MustParseAddr("fe80::1"), netip.MustParseAddr("fd00::1"), netip.MustParseAddr("fd01::1")}
	if !slices.Equal(got, want) {
		t.Errorf("on eth0 %v, want %v", got, want)
	}
}

// A node's address is often that of another network than the instance's. Adverts from there don't
// pass a reverse path filter, and all members would be active.
func TestOnlyAWrittenSourceMayBeOnAnotherInterface(t *testing.T) {
	conf, err := config.Parse("f", []byte(`
cluster: {nodes: {a: {address: 10.9.0.1}, b: {address: 10.9.0.2}}}
groups:
  web:
    protection: vrrp
    instances: [{interface: eth1, vrid: 5, unicast: true, unicast_addresses: {b: 10.9.0.2}, addresses: [192.0.2.100/24]}]
`), config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for node, want := range map[string]bool{"a": true, "b": false} {
		w := NewSockets(startup.Offline(conf, node, app.Paths{}))
		if got := w.Options(conf.Groups[0], conf.Groups[0].Instances[0]).SourceOnInterface; got != want {
			t.Errorf("the source of %s must be on the interface: %t, want %t", node, got, want)
		}
	}
}
