package dbkind

import (
	"reflect"
	"strings"
	"testing"
)

func TestEachRowIsCompleteAndFoundByItsName(t *testing.T) {
	for _, k := range All() {
		if k.Name == "" || k.Title == "" || k.Port == 0 {
			t.Errorf("%+v: a row needs a name, a title and a port", k)
		}
		if found, err := Lookup(k.Name); err != nil || !reflect.DeepEqual(found, k) {
			t.Errorf("Lookup(%q) = %+v, %v; want %+v", k.Name, found, err, k)
		}
	}
}

func TestAnUnknownKindIsAnError(t *testing.T) {
	for _, name := range []string{"", "postgres", "MariaDB"} {
		if k, err := Lookup(name); err == nil || !reflect.DeepEqual(k, Kind{}) || !strings.Contains(err.Error(), "postgresql") {
			t.Errorf("Lookup(%q) = %+v, %v; want an error that lists the kinds", name, k, err)
		}
	}
}
