package config

import (
	"strings"
	"testing"
)

// TestAMistakeBlamesNothingElse: what is right stays without a word, though it doesn't go with the default that stands in for a wrong value.
func TestAMistakeBlamesNothingElse(t *testing.T) {
	const plain = `cluster: {nodes: {a: {}, b: {}}}
groups:
  web:
    protection: vrrp
    preempt: true
    preempt_delay: 5s
    priority: {a: 255, b: 100}
    instances:
      - {interface: eth0, vrid: 50, version: 2, advert_interval: 1s, addresses: [192.0.2.100/24], auth: {password_file: /p}}
    checks:
      - {tcp: {address: "127.0.0.1:80"}, weight: 20}
`
	const leased = `cluster: {name: c, insecure: true, nodes: {a: {address: 10.0.0.1}, b: {address: 10.0.0.2}, c: {address: 10.0.0.3, role: arbiter}}}
ledger: {ttl: 20s}
groups:
  db:
    protection: lease
    instances:
      - {interface: eth0, vrid: 50, addresses: [192.0.2.100/24]}
    hooks: {promote: /p, demote: {path: /d, timeout: 10s}}
`
	for _, x := range []struct{ name, file, right, wrong string }{
		{"protection in capitals", plain, "protection: vrrp", "protection: VRRP"},
		{"a protection that nobody knows", plain, "protection: vrrp", "protection: none"},
		{"y for true", plain, "preempt: true", "preempt: y"},
		{"true as a text", plain, "preempt: true", `preempt: "true"`},
		{"no truth at all", plain, "preempt: true", "preempt: perhaps"},
		{"a duration without a unit", plain, "advert_interval: 1s", "advert_interval: 1"},
		{"a version that isn't one", plain, "version: 2", "version: two"},
		{"a ttl without a unit", leased, "ttl: 20s", "ttl: 20"},
		{"a ttl that is none", leased, "ttl: 20s", "ttl: long"},
		{"a role that is misspelt", leased, "role: arbiter", "role: arbitre"},
		{"insecure in words", leased, "insecure: true", "insecure: y"},
	} {
		t.Run(x.name, func(t *testing.T) {
			if _, err := Parse("c.yaml", []byte(x.file), Options{}); err != nil {
				t.Fatalf("the file is wrong from the beginning: %v", err)
			}
			_, err := Parse("c.yaml", []byte(strings.Replace(x.file, x.right, x.wrong, 1)), Options{})
			if wrong, _ := err.(Errors); len(wrong) != 1 {
				t.Errorf("%d mistakes are told, not one: %v", len(wrong), err)
			}
		})
	}
}
