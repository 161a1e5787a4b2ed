package database

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/solevip/solevip/database/internal/control"
)

// setNonZero gives a value, and each exported field in it, something other than its zero value.
func setNonZero(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Type() == reflect.TypeFor[netip.AddrPort]():
		v.Set(reflect.ValueOf(one.Address))
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setNonZero(v.Index(0))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			setNonZero(v.Field(i))
		}
	}
}

// eachField requires a property of each value that has just one field set.
func eachField[T any](t *testing.T, holds func(T) bool) {
	for field := range reflect.TypeFor[T]().Fields() {
		var value T
		if setNonZero(reflect.ValueOf(&value).Elem().FieldByIndex(field.Index)); !holds(value) {
			t.Errorf("convert.go loses %T.%s", value, field.Name)
		}
	}
}

func TestEveryFieldReachesTheMachine(t *testing.T) {
	eachField(t, func(s State) bool { return reflect.DeepEqual(stateOf(s.forMachine()), s) })
	eachField(t, func(g Standing) bool { return !reflect.ValueOf(g.forMachine()).IsZero() })
	eachField(t, func(m Member) bool { return Standing{Members: []Member{m}}.forMachine().Members[0] != control.Member{} })
}
