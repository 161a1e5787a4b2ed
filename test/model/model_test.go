// Package model checks the argument of docs/safety.md with the model checker Spin. lease.pml decides
// who has the VIP, and standby.pml who has the data. The models describe the rules and run none of
// the program's code; test/sim does that.
package model

import (
	"errors"
	"regexp"
	"slices"
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

const (
	fence, detached, lease = "Fence", "FenceOrDetached", "Lease"
	byName, anyReplica     = "ByName", "AnyReplica"

	oneHolder, oneWritable  = "OneHolder", "OneWritable"
	noLoss, deposedIsSilent = "NoLoss", "DeposedIsSilent"
)

var protections = []string{fence, detached, lease}

// onLease and onStandby describe a search that breaks one rule, or none, and the assertion that it expects.
func onLease(without, target, protection string) search {
	return search{without: without, target: target, protection: protection, takes: 2, ttl: 2}
}

var leaseMistakes = []search{
	onLease("WaitForLease", oneHolder, lease),
	onLease("WaitForLease", oneHolder, detached),
	onLease("TakeQuotesRenewal", oneHolder, lease),
	onLease("TakeKeepsSuspect", oneHolder, fence),
	onLease("CountFromSending", oneHolder, lease),
	onLease("RenewOnlyHolder", oneHolder, lease),
	onLease("GuardExpires", oneHolder, lease),
	onLease("BindAwaitsClear", oneHolder, fence),
	onLease("ReleaseEndsPermit", oneHolder, fence),
	onLease("FenceIsVerified", oneHolder, fence),
	onLease("FenceNeedsEvidence", oneHolder, fence),
	onLease("PromiseRestartsWatch", oneHolder, lease),
	onLease("AllSuccessorsPromise", oneHolder, lease),
	onLease("CountFromAsking", oneHolder, lease),
	onLease("NoRevival", oneHolder, lease),
	onLease("OnlySuccessorsTake", oneHolder, lease),
	onLease("RestartRestartsWatch", oneHolder, lease),
}

// Without a power fence, a paused machine still has the VIP when it resumes.
var leaseLimits = []search{
	onLease("NoPause", oneHolder, lease),
	onLease("NoPause", oneHolder, detached),
}

func TestLease(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	v := compile(t, "lease.pml", tier.Size(100_000, 3_000_000))
	for _, p := range protections {
		v.holds(t, search{protection: p, takes: tier.Size(2, unlimited), ttl: tier.Size(2, 3)})
		v.finds(t, "event", []search{onLease("", "Failover", p), onLease("", "Failsafe", p), onLease("", "FailoverAfterFailsafe", p)})
	}
	v.finds(t, "event", []search{onLease("", "UnfencedFailover", detached), onLease("", "UnfencedFailover", lease)})
	v.finds(t, "mistake", leaseMistakes)
	v.finds(t, "limit", leaseLimits)

	t.Run("a truncated search proves nothing", func(t *testing.T) {
		v.depth = 20
		if _, err := v.run(t, onLease("", "", lease)); !errors.Is(err, errTruncated) {
			t.Fatalf("got %v, want %v", err, errTruncated)
		}
	})
}

func onStandby(without, target, protection, kind string, takes, acceptedLosses int) search {
	return search{without: without, target: target, protection: protection, kind: kind, takes: takes, acceptedLosses: acceptedLosses}
}

var standbyMistakes = []search{
	// The ledger.
	onStandby("OnlyStandbyIsPromoted", noLoss, fence, byName, 1, 0),
	onStandby("SameRunID", noLoss, fence, anyReplica, 1, 0),
	onStandby("SetPrimaryAwaitsClear", oneWritable, fence, byName, 1, 0),
	onStandby("SetPrimaryDropsStandby", noLoss, fence, byName, 0, 0),
	onStandby("SetPrimaryQuotesEpoch", noLoss, fence, byName, 2, 0),
	onStandby("DropStandbyQuotesEpoch", deposedIsSilent, lease, byName, 1, 0),
	onStandby("AddStandbyQuotesSerial", noLoss, fence, byName, 0, 0),
	onStandby("FenceIsVerified", oneWritable, fence, byName, 1, 0),
	onStandby("FenceNeedsEvidence", oneWritable, fence, byName, 1, 0),
	// After accept-loss, no standby cuts the previous primary off.
	onStandby("NoExpiryAfterAcceptLoss", deposedIsSilent, lease, byName, 2, 1),
	onStandby("OnlyStandbyDetaches", deposedIsSilent, detached, byName, 2, 1),
	onStandby("RecordUnfenced", deposedIsSilent, lease, byName, 2, 1),
	onStandby("RecordUnfenced", deposedIsSilent, detached, anyReplica, 2, 1),
	onStandby("KeepUnfenced", deposedIsSilent, lease, byName, unlimited, unlimited),
	// Promotion and demotion.
	onStandby("DemoteBeforeTake", deposedIsSilent, lease, byName, unlimited, unlimited),
	onStandby("DemoteBeforeRelease", oneWritable, fence, byName, 1, 0),
	onStandby("DetachBeforePromote", deposedIsSilent, lease, byName, 1, 0),
	onStandby("DetachBeforePromote", deposedIsSilent, detached, anyReplica, 1, 0),
	// No replica may begin to acknowledge to a deposed primary.
	onStandby("DetachmentLasts", deposedIsSilent, lease, byName, 1, 0),
	onStandby("StartsAsynchronous", deposedIsSilent, lease, anyReplica, 1, 0),
	onStandby("SourceBeforeAck", deposedIsSilent, lease, anyReplica, 1, 0),
	onStandby("FollowOnlyHolder", deposedIsSilent, lease, byName, 1, 0),
	// Adding, dropping and replacing the standby.
	onStandby("LedgerDropsFirst", noLoss, fence, byName, 0, 0),
	onStandby("WaitBeforeAddStandby", noLoss, fence, byName, 0, 0),
	onStandby("ProveStandby", noLoss, fence, byName, 0, 0),
	onStandby("ShutOut", noLoss, fence, anyReplica, 0, 0),
	onStandby("LetInAfterReport", noLoss, fence, anyReplica, 0, 0),
	onStandby("AwaitPendingProposal", noLoss, fence, byName, 0, 0),
	onStandby("RestartDistrustsProposals", noLoss, fence, anyReplica, 0, 0),
	onStandby("RewindChangesRunID", noLoss, fence, byName, 2, 1),
}

// Without a power fence, a deposed primary stays writable. The guard holds back the replies to all
// TCP clients. But one on the Unix socket, or one whose cancel the guard can't recognise in time, is
// told that its cancelled commit succeeded.
var standbyLimits = []search{
	onStandby("", oneWritable, lease, byName, 1, 0),
	onStandby("", oneWritable, detached, byName, 1, 0),
	onStandby("NoCancel", deposedIsSilent, lease, byName, 1, 0),
	onStandby("NoCancel", deposedIsSilent, detached, byName, 1, 0),
	onStandby("NoCancel", noLoss, fence, byName, 1, 0), // a fence only ends that sooner
}

func TestStandby(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	v := compile(t, "standby.pml", 300_000)
	for _, p := range protections {
		for _, kind := range []string{byName, anyReplica} {
			v.holds(t, onStandby("", "", p, kind, tier.Size(2, unlimited), tier.Size(1, unlimited)))
			events := []search{
				onStandby("", "Failover", p, kind, 1, 0),
				onStandby("", "Failback", p, kind, 2, 0),
				onStandby("", "Replacement", p, kind, 1, 0),
				onStandby("", "LossAccepted", p, kind, 1, 1),
			}
			if p != fence {
				events = append(events, onStandby("", "UnfencedFailover", p, kind, 1, 0), onStandby("", "SuspectedAgain", p, kind, 1, 1))
			}
			v.finds(t, "event", events)
		}
	}
	v.finds(t, "mistake", standbyMistakes)
	v.finds(t, "limit", standbyLimits)
}

func TestEveryRuleIsBrokenOnce(t *testing.T) {
	rule := regexp.MustCompile(`\b(?:rule|keeps)\((\w+)`)
	for model, searches := range map[string][]search{
		"lease.pml":   slices.Concat(leaseMistakes, leaseLimits),
		"standby.pml": slices.Concat(standbyMistakes, standbyLimits),
	} {
		for _, use := range rule.FindAllStringSubmatch(read(t, model), -1) {
			if !slices.ContainsFunc(searches, func(s search) bool { return s.without == use[1] }) {
				t.Errorf("%s: no search breaks the rule %s", model, use[1])
			}
		}
	}
}
