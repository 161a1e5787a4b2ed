package slotsync

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

var errDown = errors.New("the primary is down")

type downPrimary struct{ pgsql.Querier }

func (downPrimary) Row(context.Context, string) (pgsql.Row, error) { return nil, errDown }

func TestAFetchRemovesTheWALThatTheConsumersHavePassed(t *testing.T) {
	const segment = 1 << 20
	f := fetcher{datadir.Dir(t.TempDir()), downPrimary{}, segment}
	files := []string{"000000010000000000000001", "000000010000000000000002", "000000010000000000000003"}
	for _, file := range files {
		if err := errors.Join(makeDir(f.dir, walNursery), f.dir.Write(walNursery+"/"+file, "")); err != nil {
			t.Fatal(err)
		}
	}
	slots := []slot{{name: "unused"}, {name: "fast", restart: 9 * segment}, {name: "slow", restart: 3*segment - 1}}
	if err := f.fetch(t.Context(), slots, nil, "10"); !errors.Is(err, errDown) {
		t.Fatal(err)
	}
	if got := listDir(f.dir, walNursery); !slices.Equal(got, files[1:]) {
		t.Errorf("the nursery has %q", got)
	}
}
