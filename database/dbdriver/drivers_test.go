package dbdriver

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/dbkind"
)

func TestEachKindHasItsOwnDriver(t *testing.T) {
	have, want := slices.Sorted(maps.Keys(constructors)), slices.Sorted(slices.Values(dbkind.Names()))
	if !slices.Equal(have, want) {
		t.Fatalf("drivers.go has constructors for %v, and internal/dbkind has rows for %v", have, want)
	}
	for _, name := range want {
		// A constructor that fails on this system still returns its type.
		d, err := New(name, Options{Place: locate.Place{Socket: t.TempDir(), Data: t.TempDir()}})
		if got := fmt.Sprintf("%T", d); got != "*"+name+".Server" {
			t.Errorf("the driver of %s is %s (%v)", name, got, err)
		}
		if err == nil {
			d.Stop()
		}
	}
}

func TestAnUnknownKindGetsNoDriver(t *testing.T) {
	if d, err := New("oracle", Options{}); d != nil || err == nil {
		t.Errorf("got %T, %v", d, err)
	}
}

// Struct tags are constants, so they have to repeat the table.
func TestTheTagsOfTheFileAgreeWithTheTable(t *testing.T) {
	tag := func(of any, field, key string) string {
		f, _ := reflect.TypeOf(of).FieldByName(field)
		return f.Tag.Get(key)
	}
	if got, want := tag(config.Database{}, "Kind", "oneof"), strings.Join(dbkind.Names(), " "); got != want {
		t.Errorf("config.Database.Kind has oneof:%q; write %q", got, want)
	}
	for _, k := range dbkind.All() {
		for _, c := range []struct {
			of               any
			field, key, want string
		}{
			{config.Database{}, "Kind", "hint", k.Name},
			{config.Database{}, "Port", "computed", fmt.Sprint(k.Port)},
			{config.Database{}, "Unit", "computed", k.Name},
			{config.Database{}, "Username", "computed", k.User},
			{config.Group{}, "Database", "hint", k.Name},
		} {
			if !strings.Contains(tag(c.of, c.field, c.key), c.want) {
				t.Errorf("the tag %s of %T.%s must mention %s", c.key, c.of, c.field, c.want)
			}
		}
	}
}

func TestEveryKindHasALocator(t *testing.T) {
	for _, kind := range dbkind.Names() {
		if _, has := Locators[kind]; !has {
			t.Errorf("add %s to Locators", kind)
		}
	}
}
