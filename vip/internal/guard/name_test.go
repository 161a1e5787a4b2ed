package guard

import (
	"strings"
	"testing"
)

func TestTableNamesAreDistinctAndWritable(t *testing.T) {
	seen := map[string]string{}
	for _, cluster := range []string{"orders", "orders-eu", "orders_eu", "orders.eu", "Bestellungen Süd"} {
		name := TableName(cluster)
		if other, taken := seen[name]; taken {
			t.Errorf("%q and %q share table %s", cluster, other, name)
		}
		seen[name] = cluster
		if strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != "" {
			t.Errorf("%q: nft can't write %s", cluster, name)
		}
	}
	if got := TableName("orders"); got != "solevip_orders" {
		t.Errorf("got %s", got)
	}
}
