package problem

// This is the only file that reads sentences of this program: those that a ledger has stored, and
// those that peers exchange. The patterns match what was released, and don't follow later changes of
// the words.

import (
	"regexp"
	"strconv"
	"strings"
)

// legacyFenceCodes say what a device's error had in it. The first that matches counts.
var legacyFenceCodes = []struct {
	says *regexp.Regexp
	code Code
}{
	{regexp.MustCompile(`refuses the user name, password`), FenceLoginRefused},
	{regexp.MustCompile(`certificate isn't trusted`), FenceUntrusted},
	{regexp.MustCompile(`accepts none of the cipher suites`), FenceNoCipher},
	{regexp.MustCompile(`has no free session`), FenceNoSession},
	{regexp.MustCompile(`may cut another machine`), FenceOtherMachine},
	{regexp.MustCompile(`said off while its node was running`), FenceFalseOff},
	{regexp.MustCompile(`it says off, and may not know`), FenceMayGuess},
	{regexp.MustCompile(`it is still starting`), FenceStarting},
	{regexp.MustCompile(`the right to fence was lost`), FenceCalledOff},
	{regexp.MustCompile(`not off [0-9.]+[mµ]?s after the command`), FenceStillOn},
	{regexp.MustCompile(`no answer|time limit|silence after the command`), FenceNoAnswer},
	{regexp.MustCompile(`says neither on nor off`), FenceUnclear},
	{regexp.MustCompile(`^exit status [0-9]`), FenceProgramFailed},
}

// legacyFenceCause returns the cause in the error text of one device.
func legacyFenceCause(level int, device, text string) FenceCause {
	for _, row := range legacyFenceCodes {
		if row.says.MatchString(text) {
			return NewFenceCause(level, device, row.code, text)
		}
	}
	return NewFenceCause(level, device, Other, text)
}

var (
	// levelBegins is where a fence's detail comes to the next level.
	levelBegins = regexp.MustCompile(`(?:^|; )level ([0-9]+): `)
	// deviceAction is what a device was asked for; its name stands before it.
	deviceAction = regexp.MustCompile(` (?:status|off|on)$`)
)

// LegacyFenceCauses returns the causes in the detail of a failed fence.
func LegacyFenceCauses(detail string) FenceCauses {
	var all []FenceCause
	numbers := levelBegins.FindAllStringSubmatch(detail, -1)
	for i, part := range levelBegins.Split(detail, -1) {
		level := 0
		if i > 0 {
			level, _ = strconv.Atoi(numbers[i-1][1])
		}
		switch device, text, found := strings.Cut(part, ": "); {
		case part == "":
		case found:
			all = append(all, legacyFenceCause(level, deviceAction.ReplaceAllString(device, ""), text))
		default:
			all = append(all, legacyFenceCause(level, "", part))
		}
	}
	return ListFenceCauses(all...)
}

// A renewal has one of these notes on a database server that is up and reports no run ID. The
// ledger stores them, so the words must stay.
const (
	NoteErrant   = "it has transactions that the writer lacks"
	NoteDetached = "it was detached; solevip db init sets it up again"
)

// legacyMovePrefix and the target node are the reason of a switchover in a ledger of version 2.
const legacyMovePrefix = "it moves to "

// RaftContradiction is a voter's answer to a leader whose log differs from its own. Raft's transport
// carries errors only as text, and older leaders look for these words, so the words must stay.
const RaftContradiction = "this node's log entry differs from the leader's: one of the voters was put back to an older copy"

// IsRaftContradiction reports whether a peer answered with [RaftContradiction].
func IsRaftContradiction(err error) bool {
	return err != nil && strings.Contains(err.Error(), RaftContradiction)
}

// The ledger keeps an operator's word in the texts of a fence. Nodes of every version write and read
// them so, and must come to the same record, so the words must stay.
const (
	AttestedBy     = "operator "                // begins the method, before the operator's name
	AttestedFormer = "only its former daemon: " // begins the detail, if the machine runs
)

// MaintenanceExpired is stored as the operator of a maintenance that ended by itself.
const MaintenanceExpired = "the end of its time"

// Attestor is the operator in the method of an attested fence.
func Attestor(method string) string { return strings.TrimPrefix(method, AttestedBy) }

// AttestsFormer reports whether an attested fence's detail is about a former daemon alone.
func AttestsFormer(detail string) bool { return strings.HasPrefix(detail, AttestedFormer) }

// rewording pairs the stored sentences that must stay with the words in which people read them.
var rewording = strings.NewReplacer(
	NoteErrant, "the server has errant transactions",
	NoteDetached, "the server was detached; solevip db init sets it up again",
	AttestedFormer, "only the node's previous daemon: ",
	RaftContradiction, "a voter's log entry differs from the leader's: one of the voters was restored from an older copy",
	"only its former boot: ", "only the node's previous boot: ",
	"power cycle, to end its former boot", "power cycle, to make sure that the previous boot has stopped",
	"the node came back with a new boot before", "the node rebooted before",
	"the fencer's daemon was restarted before", "the daemon of the fencing node was restarted before",
	"context deadline exceeded", "timed out", // Go's words, in any stored error
)

// Reword translates the stored sentences in a text that is shown to people.
func Reword(text string) string {
	if rest, planned := strings.CutPrefix(text, legacyMovePrefix); planned {
		text = "switchover to " + rest
	}
	return rewording.Replace(text)
}
