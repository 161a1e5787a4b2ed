package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
)

func TestAnOutageThatLastsDoesNotLookLikeAChange(t *testing.T) {
	now := time.Now()
	s := api.Status{
		History: []api.Change{{At: "then", Groups: []string{"db"}, Count: 1, To: "db1", Why: "first start"}},
		Outages: []api.Outage{{Ongoing: true, Since: now.Add(-42 * time.Second), Groups: []string{"db"}, From: "db1", Why: "switchover to db2", Failures: 3, Failure: "db2: no"}},
	}
	var text strings.Builder
	if err := printHistory(&text, s, now); err != nil {
		t.Fatal(err)
	}
	row := strings.Join(strings.Fields(strings.Split(text.String(), "\n")[1]), " ")
	if !strings.HasPrefix(row, "still down db - db1 none yet - 42.0 s so far") || !strings.HasSuffix(row, "switchover to db2; 3 attempts failed (the last on db2: no)") {
		t.Errorf("the first row is %q", row)
	}

	var entries []map[string]any
	b, _ := json.Marshal(historyEntries(s, now))
	if err := json.Unmarshal(b, &entries); err != nil || len(entries) != 2 || entries[0]["ongoing"] != true || entries[1]["to"] != "db1" {
		t.Fatalf("%s, %v", b, err)
	}
	for field := range entries[1] {
		if _, has := entries[0][field]; !has {
			t.Errorf("the outage lacks %q, which scripts read in every entry", field)
		}
	}
	if entries[0]["to"] != "" || entries[0]["down_ms"] != 42000.0 {
		t.Errorf("the outage is %v", entries[0])
	}
}
