package keyrules

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/test/kit/golden"
)

// TestEveryKeyHasItsAnswers changes one key at a time, and records what the rules make of it. A new
// key fails this test until its author has seen the answers.
func TestEveryKeyHasItsAnswers(t *testing.T) {
	var current, next config.Config
	fill(reflect.ValueOf(&current).Elem(), "")
	var table strings.Builder
	for _, k := range fill(reflect.ValueOf(&next).Elem(), "") {
		setValue(k.value, 2)
		var answers []string
		if !maps.Equal(Shared(withTiming(current)), Shared(withTiming(next))) {
			answers = append(answers, "equal on all nodes")
		}
		if len(RestartOnly("", current, next, current.Cluster.Nodes[0].Name, []string{current.Groups[0].Name})) > 0 {
			answers = append(answers, "a change may need a restart")
		}
		setValue(k.value, 1)
		fmt.Fprintln(&table, strings.TrimSpace(k.path+"\t"+strings.Join(answers, "; ")))
	}
	golden.Compare(t, "testdata/keys.txt", table.String())
	if t.Failed() {
		t.Log("Must the key be equal on all nodes? May a reload change it? Does import write it? See docs/architecture.md#add-a-key.")
	}
}

// withTiming copies the two values that config derives and Shared reads.
func withTiming(c config.Config) config.Config {
	c.Timing.TTL, c.Timing.Margin = c.Ledger.TTL, c.Ledger.Margin
	return c
}

type key struct {
	path  string
	value reflect.Value
}

// fill gives v one of every section, and each key its first value. It returns the keys.
func fill(v reflect.Value, path string) (keys []key) {
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return fill(v.Elem(), path)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return fill(v.Index(0), path)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Tag.Get("mapstructure"); name != "" && name != "-" {
				keys = append(keys, fill(v.Field(i), strings.TrimPrefix(path+"."+name, "."))...)
			}
		}
	}
	if keys == nil {
		setValue(v, 1)
		keys = []key{{path, v}}
	}
	return keys
}

// setValue sets a key to the first or the second of two different values.
func setValue(v reflect.Value, n byte) {
	address := netip.AddrFrom4([4]byte{192, 0, 2, n})
	switch {
	case v.Type() == reflect.TypeFor[netip.Addr]():
		v.Set(reflect.ValueOf(address))
	case v.Type() == reflect.TypeFor[netip.Prefix]():
		v.Set(reflect.ValueOf(netip.PrefixFrom(address, 32)))
	case v.Type() == reflect.TypeFor[config.Protection]():
		v.Set(reflect.ValueOf([]config.Protection{config.ProtectFence, config.ProtectVRRP}[n-1]))
	case v.Kind() == reflect.Map:
		entry := reflect.New(v.Type().Elem()).Elem()
		setValue(entry, n)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("1"), entry)
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint(n))
	case v.Kind() == reflect.Bool:
		v.SetBool(n == 2)
	case v.CanInt():
		v.SetInt(int64(n))
	case v.CanUint():
		v.SetUint(uint64(n))
	}
}
