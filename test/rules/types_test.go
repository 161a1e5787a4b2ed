package rules

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestATypeInAThirdFileIsFound(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte("package x\n" + text)} }
	files, err := parse(fstest.MapFS{
		"vip/x/a.go":      file("func (wide[T]) a() {}\nfunc (narrow) a() {}\nfunc (narrow) aa() {}"),
		"vip/x/b.go":      file("func (*wide[T]) b() {}\nfunc (narrow) b() {}"),
		"vip/x/c.go":      file("func (w *wide[T]) c() {}"),
		"vip/x/c_test.go": file("func (narrow) c() {}"),
	})
	want := []string{"vip/x: wide has methods in a.go, b.go, c.go: give the new concern a type of its own"}
	if got := scatteredTypes(files); err != nil || !slices.Equal(got, want) {
		t.Errorf("found %q, want %q: %v", got, want, err)
	}
}
