package main

import (
	"strings"
	"testing"
)

// No file of keepalived is known whose import check refuses, so the result is made up here.
func TestImportReportsWhatCheckRefuses(t *testing.T) {
	const file = "cluster: {nodes: {a: {}}}\ngroups: {g: {protection: vrrp, instances: [{interface: eth0, vrid: 0, addresses: [192.0.2.1]}]}}\n"
	err := checkImported(t.Context(), "new.yaml", []byte(file))
	if err == nil || !strings.Contains(err.Error(), "new.yaml:2:") {
		t.Errorf("got %v, want the place of the mistake", err)
	}
}
