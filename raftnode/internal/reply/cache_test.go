package reply

import (
	"encoding/json"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// Tenants whose commands share a log entry have records with the same index.
func TestTheCacheKeepsTenantsAndIndexesApart(t *testing.T) {
	c := NewCache()
	for _, index := range []uint64{5, 5, 6, 5} {
		for _, tenant := range []string{"shop", "mail"} {
			body, _ := c.AgreedBody(tenant, wire.Agreed{Record: record(index, tenant), Refusal: &arbiter.Refusal{}})
			raw, _ := json.Marshal(body)
			var got wire.Agreed
			if err := json.Unmarshal(raw, &got); err != nil || got.Record.Nodes[tenant].Renewals != index || got.Refusal == nil {
				t.Errorf("record %d of %s is sent as %s", index, tenant, raw)
			}
		}
	}
}

func TestARecordIsEncodedOnce(t *testing.T) {
	c := NewCache()
	first, _ := c.encode("shop", record(5, "a"))
	if again, _ := c.encode("shop", record(5, "a")); &first[0] != &again[0] {
		t.Error("the same record was encoded twice")
	}
}
