package problem

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/text/printable"
)

// fenceCodes has the words and the remedy of each cause. Without words, the device's own are shown.
// The order matters where an error has several: what a human can mend comes before what follows from it.
var fenceCodes = []fenceCode{
	{FenceCalledOff, "cancelled", ""},
	{FenceLoginRefused, "wrong user name, password or rights", "correct the fence device's login under fencing.NODE, and reload"},
	{FenceUntrusted, "the device's certificate isn't trusted", "set the fence device's CA certificate or fingerprint under fencing.NODE, and reload"},
	{FenceNoCipher, "no cipher suite in common", "enable a safe cipher suite on the fence device, or update its firmware"},
	{FenceNoSession, "the device has no free session", "close other programs' sessions on the fence device"},
	{FenceOtherMachine, "the device may control a different machine", "correct the fence device's address under fencing.NODE, and reload"},
	{FenceFalseOff, "the device reported power off while the node was running", "check which machine the fence device controls"},
	{FenceMayGuess, "the device reports power off, but that reading is unreliable", "check by hand whether the machine has power"},
	{FenceStarting, "the device is still starting", "wait until the fence device has started, or restart it"},
	{FenceUnusable, "", "repair the fence device's program or files"},
	{FenceLocked, "", "wait until the lock is gone, or end the task that has locked NODE"},
	{FenceProgramFailed, "", "fix the fence program or its options"},
	{FenceRequestRefused, "", "check the fence device's settings, and fencing.NODE in the configuration"},
	{FenceStillOn, "the power is still on", "find out why the fence device does not cut the power, or raise fencing.NODE.verify_timeout if it is slow"},
	{FenceUnclear, "the device reports an unknown power state", "check the fence device's reply to a power status query"},
	{FenceNotSent, "the fencing node can't send", "check the fencing node's firewall, and its route to the device"},
	{FenceNoAnswer, "no answer", "check the fence device's power and address, and the firewalls on the way"},
	{FenceDeviceError, "", "repair the fence device"},
	{Other, "", "repair the fence device"}, // an older node's text that is not known here
	{FenceNoResult, "", ""},
	{NoFenceDevice, "", "configure a fence device under fencing.NODE"},
}

type fenceCode struct {
	code          Code
	words, remedy string
}

// FenceCause is why one level of fence devices proved nothing.
type FenceCause struct {
	Level  int    `json:"level,omitempty"` // 1 is tried first; 0 when no device was asked
	Device string `json:"device,omitempty"`
	Code   Code   `json:"code"`
	What   string `json:"what"` // in a few words
}

// saidLimit is how much of a device's own words a cause has, in bytes.
const saidLimit = 80

// NewFenceCause returns a cause with the words of its code. Where that has none, said is shortened.
func NewFenceCause(level int, device string, code Code, said string) FenceCause {
	said = printable.Truncate(said, saidLimit, "…")
	return FenceCause{level, device, code, cmp.Or(rowOf(code).words, said)}
}

func rowOf(code Code) fenceCode {
	if i := slices.IndexFunc(fenceCodes, func(row fenceCode) bool { return row.code == code }); i >= 0 {
		return fenceCodes[i]
	}
	return fenceCode{}
}

// FenceCauseOf returns the cause that an error was marked with, by [Mark]; false if there is none.
// A [Problem] with the code of a cause keeps its own words.
func FenceCauseOf(level int, device string, err error) (FenceCause, bool) {
	if p, is := errors.AsType[Problem](err); is && rowOf(p.Code).words != "" {
		return FenceCause{level, device, p.Code, p.What}, true
	}
	for _, row := range fenceCodes {
		if m := findMark(err, row.code); m != nil {
			return NewFenceCause(level, device, row.code, Of(m, row.code).What), true
		}
	}
	return FenceCause{}, false
}

// Remedy is the next step, given the node that the device fences; "" where none is needed.
func (c FenceCause) Remedy(node string) string {
	return strings.ReplaceAll(rowOf(c.Code).remedy, "NODE", node)
}

// String is the device and the cause: "ipmi 10.1.0.5: no answer".
func (c FenceCause) String() string { return join(c.Device, ": ", c.What) }

// FenceCauses is a list with one cause for each level that failed. It is kept as its JSON, so the
// structs that hold it stay comparable; "" is the empty list.
type FenceCauses string

// ListFenceCauses makes the list.
func ListFenceCauses(all ...FenceCause) FenceCauses {
	if len(all) == 0 {
		return ""
	}
	text, _ := json.Marshal(all) // plain values can't fail
	return FenceCauses(text)
}

// All returns the causes; none if the list can't be read.
func (l FenceCauses) All() (all []FenceCause) {
	if l == "" || json.Unmarshal([]byte(l), &all) != nil {
		return nil
	}
	return all
}

// First returns the cause of the first level, or the zero value.
func (l FenceCauses) First() FenceCause { return append(l.All(), FenceCause{})[0] }

// String has all causes in a few words: "ipmi 10.1.0.5: no answer; script /etc/pdu: it says on".
func (l FenceCauses) String() string {
	var texts []string
	for _, c := range l.All() {
		texts = append(texts, c.String())
	}
	return strings.Join(slices.Compact(texts), "; ")
}

// MarshalJSON writes an array.
func (l FenceCauses) MarshalJSON() ([]byte, error) {
	return json.Marshal(append([]FenceCause{}, l.All()...))
}

// UnmarshalJSON reads an array.
func (l *FenceCauses) UnmarshalJSON(text []byte) error {
	var all []FenceCause
	err := json.Unmarshal(text, &all)
	*l = ListFenceCauses(all...)
	return err
}

// Mark gives an error the code of a fence's cause, and changes neither its text nor what it wraps.
// Nil stays nil.
func Mark(code Code, err error) error {
	if err == nil {
		return nil
	}
	return &marked{err, code}
}

type marked struct {
	error
	code Code
}

func (m *marked) Unwrap() error { return m.error }

// findMark returns the first error with a code among all that err wraps, or nil.
func findMark(err error, code Code) error {
	if m, is := err.(*marked); is && m.code == code {
		return m
	}
	if several, is := err.(interface{ Unwrap() []error }); is {
		for _, each := range several.Unwrap() {
			if m := findMark(each, code); m != nil {
				return m
			}
		}
	}
	if inner := errors.Unwrap(err); inner != nil {
		return findMark(inner, code)
	}
	return nil
}
