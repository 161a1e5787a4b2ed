package claim_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

// holderOfA has the group up.
func holderOfA() *claim.Machine {
	r := heldByA(1)
	m := claim.New(claim.Config{
		Group: "db", Self: r.Nodes["a"].Boot, Protection: arbiter.ProtectLease, Addresses: "10.0.0.1", TTL: 3 * time.Second,
		Inherited: &claim.Inheritance{Epoch: 1, Deadline: 3 * time.Second, Addresses: "10.0.0.1"},
	})
	m.Step(time.Second, claim.Renewed{Record: r})
	return m
}

// A node with thousands of groups steps and shows each of them with every beat.
func BenchmarkCalmStep(b *testing.B) {
	backup, _ := backupOfA()
	for role, m := range map[claim.Role]*claim.Machine{claim.Holder: holderOfA(), claim.Backup: backup} {
		b.Run(string(role), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if m.Step(time.Second, claim.Ticked{}); m.View().Role != role {
					b.Fatal(m.View().Reason)
				}
			}
		})
	}
}
