package wire

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/solevip/solevip/arbiter"
)

func text(v any) string {
	raw, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(raw)
}

func anyRecord(t *rapid.T) arbiter.Record {
	few := func() uint64 { return rapid.Uint64Max(2).Draw(t, "number") }
	r := arbiter.Record{
		Index: few(), Version: int(few()), Fences: make([]arbiter.Fence, few()),
		Nodes: map[string]arbiter.Node{}, Groups: map[string]arbiter.Group{},
	}
	for range 2 * few() {
		r.Nodes[fmt.Sprint(few())] = arbiter.Node{Renewals: few(), Fenced: few() == 2}
		r.Groups[fmt.Sprint(few())] = arbiter.Group{Epoch: few()}
	}
	return r
}

// Replies don't come in the order of their records, so this holds for any two.
func TestAChangeGivesTheWholeRecord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 10 {
			from, to := anyRecord(t), anyRecord(t)
			was := text(from)
			var c *Change
			if err := json.Unmarshal([]byte(text(Between(from, to))), &c); err != nil {
				t.Fatal(err)
			}
			if c.OnlyRenewals() != OnlyRenewalsBetween(from, to) {
				t.Fatalf("%s is judged otherwise by its records", text(c))
			}
			if c != nil && (text(c.After(from)) != text(to) || text(from) != was) {
				t.Fatalf("%s after %s is %s, want %s", text(c), was, text(c.After(from)), text(to))
			}
		}
	})
}

func TestARenewalIsSentWithoutTheGroups(t *testing.T) {
	a := arbiter.Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	from := arbiter.Record{Index: 7, Nodes: map[string]arbiter.Node{"a": {Boot: a}}, Groups: map[string]arbiter.Group{"db": {Epoch: 3, Holder: a}}}
	to, _ := arbiter.Apply(from, arbiter.Renew{Boot: a})
	to.Index++
	c := Between(from, to)
	if got, want := text(c), `{"index":8,"beats":{"a":1}}`; got != want {
		t.Errorf("sent %s, want %s", got, want)
	}
	n := testing.AllocsPerRun(10, func() { OnlyRenewalsBetween(from, to) })
	if n > 0 || !OnlyRenewalsBetween(from, to) {
		t.Errorf("a beat is not recognised, or with %v allocations", n)
	}
	for _, got := range ask(t, []Reply{{Record: json.RawMessage(text(from))}, {Change: c}, {Same: true}})[1:] {
		if text(got.Record) != text(to) {
			t.Errorf("received %s, want %s", text(got.Record), text(to))
		}
	}
}

func TestAChangeOfNoRecordEndsTheConnection(t *testing.T) {
	if err := answers([]Reply{{Change: &Change{Index: 8}}}).Call(t.Context(), AskRead, nil, &Agreed{}); err == nil {
		t.Error("a part of a record was taken for the whole")
	}
}

func TestEveryFieldOfARecordIsInItsChange(t *testing.T) {
	all := reflect.ValueOf(arbiter.Record{
		Index: 1, Version: 1, Nodes: map[string]arbiter.Node{"a": {}}, Groups: map[string]arbiter.Group{"g": {}}, Fences: []arbiter.Fence{{}},
		Devices: map[string]map[string]arbiter.Device{"a": {}}, Maintenance: arbiter.Maintenance{On: true}, Findings: map[string]string{"a": ""}, History: "h",
		Origin: arbiter.Origin{ID: "i"}, Seal: arbiter.Seal{ID: "s"},
	})
	for i := range all.NumField() {
		var from, to arbiter.Record
		reflect.ValueOf(&to).Elem().Field(i).Set(all.Field(i))
		if all.Field(i).IsZero() || !reflect.DeepEqual(Between(from, to).After(from), to) {
			t.Errorf("%s is missing here, or in sameRest", all.Type().Field(i).Name)
		}
	}
}

// A sender writes each change from the record that it sent last, also where that was an older one.
func TestAChangeIsOfTheLastRecordAndNotOfTheNewest(t *testing.T) {
	record := func(index, epoch, renewals uint64) arbiter.Record {
		return arbiter.Record{
			Index: index, Nodes: map[string]arbiter.Node{"a": {Renewals: renewals}},
			Groups: map[string]arbiter.Group{"db": {Epoch: epoch}},
		}
	}
	sent := []arbiter.Record{record(9, 2, 6), record(7, 1, 5), record(8, 1, 6), record(8, 1, 6)}
	replies := []Reply{{Record: json.RawMessage(text(sent[0]))}, {Change: Between(sent[0], sent[1])}, {Change: Between(sent[1], sent[2])}, {Same: true}}
	for i, got := range ask(t, replies) {
		if text(got.Record) != text(sent[i]) {
			t.Errorf("reply %d: received %s, want %s", i, text(got.Record), text(sent[i]))
		}
	}
}
