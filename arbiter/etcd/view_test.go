package etcd

import (
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// A restored etcd can have another value at the same revision.
func TestAGroupIsKnownByItsTextAlone(t *testing.T) {
	with := func(value string, known *view) (*view, error) {
		return empty(1, 0).merge([]change{{key: groupKey("g"), kv: &mvccpb.KeyValue{ModRevision: 5, Value: []byte(value)}}}, 5, known)
	}
	known, _ := with(`{"epoch":7,"ops":["x"]}`, nil)
	for value, want := range map[string]uint64{`{"epoch":7,"ops":["x"]}`: 7, `{"epoch":6,"ops":["x"]}`: 6} {
		if v, err := with(value, known); err != nil || v.record.Groups["g"].Epoch != want || !v.bears("x", []string{groupKey("g")}) {
			t.Errorf("%s: %+v, %v", value, v, err)
		}
	}
	if _, err := with("", empty(1, 0)); err == nil {
		t.Error("an empty value was taken for a group")
	}
}
