// Package rewrite changes the strings in a copy of any value. It doesn't decide what they become.
package rewrite

import "reflect"

// Change returns the replacement of a string that is not empty. The field is the innermost one that
// contains the string, or zero for the key of a map.
type Change func(field reflect.StructField, text string) string

// Strings returns a copy of v in which every exported string is changed.
func Strings[T any](v T, change Change) T {
	change.apply(reflect.StructField{}, reflect.ValueOf(&v).Elem())
	return v
}

// apply changes v, but nothing that v refers to: that is copied first.
func (change Change) apply(field reflect.StructField, v reflect.Value) {
	if !v.CanSet() || v.IsZero() {
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(change(field, v.String()))
	case reflect.Struct:
		for inner, value := range v.Fields() {
			change.apply(inner, value)
		}
	case reflect.Pointer:
		v.Set(change.applyToCopy(field, v.Elem()).Addr())
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			change.apply(field, v.Index(i))
		}
	case reflect.Map:
		m := reflect.MakeMap(v.Type())
		for key, value := range v.Seq2() {
			m.SetMapIndex(change.applyToCopy(reflect.StructField{}, key), change.applyToCopy(field, value))
		}
		v.Set(m)
	}
}

func (change Change) applyToCopy(field reflect.StructField, v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	change.apply(field, c)
	return c
}
