package local

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestInterruptedExchange: wherever a crash comes, all of the old data or all of the new are there
// afterwards.
func TestInterruptedExchange(t *testing.T) {
	fill := func(dir, text string) {
		for _, name := range []string{"ibdata1", "mysql/user", "shop/orders", "only-" + text} {
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
			must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
	}
	read := func(dir string) string {
		var all []string
		filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
			must(t, err)
			if !e.IsDir() {
				text, _ := os.ReadFile(path)
				all = append(all, strings.TrimPrefix(path, dir+"/")+"="+string(text))
			}
			return nil
		})
		return strings.Join(all, " ")
	}
	const old = "ibdata1=old mysql/user=old only-old=old shop/orders=old"
	steps := []func(e Exchange) error{
		func(e Exchange) error { return nil },
		func(e Exchange) error { return os.Mkdir(e.leaving(), 0o700) },
		func(e Exchange) error { return os.Rename(e.Data+"/mysql", e.leaving()+"/mysql") },
		func(e Exchange) error { return e.move(e.Data, e.leaving(), false) },
		func(e Exchange) error { return os.Rename(e.leaving(), e.old()) },
		func(e Exchange) error { return os.Rename(e.Fresh()+"/ibdata1", e.Data+"/ibdata1") },
		func(e Exchange) error { return e.move(e.Fresh(), e.Data, true) },
	}
	for crash := range steps {
		e := Exchange{Data: t.TempDir(), Vital: "mysql"}
		fill(e.Data, "old")
		fill(e.Fresh(), "new")
		for _, step := range steps[:crash+1] {
			must(t, step(e))
		}
		must(t, e.Fix())
		must(t, e.Fix())
		if got := read(e.Data); got != old {
			t.Errorf("after step %d: %s", crash, got)
		}
	}
	e := Exchange{Data: t.TempDir(), Vital: "mysql"}
	fill(e.Data, "old")
	fill(e.Fresh(), "new")
	must(t, e.Do())
	must(t, e.Fix())
	must(t, e.Forget())
	if got := read(e.Data); got != strings.ReplaceAll(old, "old", "new") {
		t.Errorf("after all: %s", got)
	}
}

// TestDataOfAnEarlierExchangeNeverComeBack: the daemon ended before it had deleted them.
func TestDataOfAnEarlierExchangeNeverComeBack(t *testing.T) {
	e := Exchange{Data: t.TempDir(), Vital: "mysql"}
	receive := func(text string) {
		must(t, e.Begin())
		must(t, os.Mkdir(e.Fresh(), 0o700))
		must(t, os.WriteFile(e.Fresh()+"/mysql", []byte(text), 0o600))
	}
	for _, text := range []string{"first", "second", "third"} {
		receive(text)
		must(t, e.Do())
	}
	receive("broken off")
	must(t, e.Fix())
	if text, err := os.ReadFile(e.Data + "/mysql"); string(text) != "third" || e.Pending() {
		t.Errorf("the data are %q: %v", text, err)
	}
}

func TestAnExchangeOutlastsItsCallerForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parent, interrupt := context.WithCancel(t.Context())
		ctx, end := Finishing(parent)
		defer end()
		began := time.Now()
		time.AfterFunc(time.Hour, interrupt)
		if <-ctx.Done(); time.Since(began) != time.Hour+finishWithin {
			t.Errorf("it ended after %v", time.Since(began))
		}
	})
}
