package db_test

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/apps"
	"github.com/solevip/solevip/test/kit/figures"
)

// unfinished is added to the time of a connection that was still waiting, so that it sorts last.
const unfinished = 1000 * time.Hour

func waited(took time.Duration) string {
	if took >= unfinished {
		return "still waiting after " + ms(took-unfinished)
	}
	return ms(took)
}

// ratio is only a bound if the peer's connection was still waiting.
func ratio(ours, theirs time.Duration) string {
	switch {
	case ours >= unfinished || theirs == 0:
		return figures.None
	case theirs >= unfinished:
		return "< " + figures.Number(math.Ceil(100*ours.Seconds()/(theirs-unfinished).Seconds())/100)
	}
	return figures.Number(ours.Seconds() / theirs.Seconds())
}

var databaseColumns = []string{"MariaDB", "MySQL", "PostgreSQL"}

const vipReturnRow = "crash: until the VIP's return"

func noticeRow(r apps.Route) string {
	return "crash, " + string(r) + ": from then to an error or a write"
}
func crashPauseRow(r apps.Route) string { return "crash, " + string(r) + ": whole pause" }
func busyPauseRow(r apps.Route) string  { return crashPauseRow(r) + ", busy connections" }
func switchoverRow(r apps.Route) string { return "switchover, " + string(r) + ": pause" }

// clientGoals must hold in every round.
var clientGoals = map[string]time.Duration{
	noticeRow(apps.VIP):           2 * time.Second,
	noticeRow(apps.HostList):      5 * time.Second,
	noticeRow(apps.HAProxy):       5 * time.Second,
	switchoverRow(apps.PgBouncer): 1500 * time.Millisecond,
}

type cell struct{ row, column string }

// clientResults are what BenchmarkClients prints.
type clientResults struct {
	mu              sync.Mutex
	slowest         map[cell][]time.Duration // of the slowest connection, in each round
	noticed, paused map[cell][]time.Duration // of one connection, in each crash
	notes           figures.Table
	versions        string
}

func newClientResults() *clientResults {
	return &clientResults{
		slowest: map[cell][]time.Duration{}, noticed: map[cell][]time.Duration{}, paused: map[cell][]time.Duration{},
		notes: figures.Table{Head: clientHead("what", "goal")},
	}
}

func clientHead(first ...string) []string {
	return slices.Concat(first, databaseColumns, []string{defaultPatroni.name, tightPatroni.name})
}

func (r *clientResults) add(column string, times roundTimes) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for row, took := range times {
		r.slowest[cell{row, column}] = append(r.slowest[cell{row, column}], took)
	}
}

func (r *clientResults) addConnection(column, row string, noticed, paused time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := cell{row, column}
	r.noticed[at], r.paused[at] = append(r.noticed[at], noticed), append(r.paused[at], paused)
}

func (r *clientResults) note(row, column, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notes.Set(row, column, text)
}

func (r *clientResults) String() string {
	each := figures.Table{Head: clientHead("crash, medians: from the VIP's return to an error or a write; whole pause")}
	byRow := func(a, b cell) int { return strings.Compare(a.row, b.row) }
	for _, at := range slices.SortedFunc(maps.Keys(r.noticed), byRow) {
		each.Set(at.row, at.column, waited(median(r.noticed[at]))+"; "+waited(median(r.paused[at])))
	}
	summary := r.summary()
	return summary.String() + r.notes.String() + each.String() + r.versions
}

func median(all []time.Duration) time.Duration { return figures.Percentile(all, 50) }

func (r *clientResults) summary() figures.Table {
	against := func(p patroni) string { return "PostgreSQL ÷ " + p.name }
	columns := clientHead()
	t := figures.Table{Head: append(clientHead("slowest connection: median (longest round)", "goal"),
		against(defaultPatroni), against(tightPatroni))}
	rows := []string{vipReturnRow}
	for _, route := range []apps.Route{apps.VIP, apps.PgBouncer, apps.HAProxy, apps.HostList} {
		rows = append(rows, noticeRow(route), crashPauseRow(route), busyPauseRow(route))
	}
	for _, route := range []apps.Route{apps.VIP, apps.PgBouncer, apps.HAProxy, apps.PgBouncerHAProxy} {
		rows = append(rows, switchoverRow(route))
	}
	for _, row := range rows {
		for _, column := range columns {
			all := r.slowest[cell{row, column}]
			if len(all) == 0 {
				continue
			}
			figure := fmt.Sprintf("%s (%s)", waited(median(all)), waited(slices.Max(all)))
			if goal, has := clientGoals[row]; has && slices.Contains(databaseColumns, column) {
				t.Set(row, "goal", "< "+ms(goal))
				figure = figures.Judged(figure, slices.Max(all) < goal)
			}
			t.Set(row, column, figure)
		}
		for _, p := range []patroni{defaultPatroni, tightPatroni} {
			ours, theirs := r.slowest[cell{row, "PostgreSQL"}], r.slowest[cell{row, p.name}]
			if ours != nil && theirs != nil {
				t.Set(row, against(p), ratio(median(ours), median(theirs)))
			}
		}
	}
	return t
}

func TestAWaitingClientMissesItsGoalAndBoundsTheRatio(t *testing.T) {
	r, row := newClientResults(), noticeRow(apps.VIP)
	for _, took := range []time.Duration{120 * time.Millisecond, unfinished + waitLimit, 100 * time.Millisecond} {
		r.add("PostgreSQL", roundTimes{row: took})
	}
	r.add(tightPatroni.name, roundTimes{row: unfinished + waitLimit})
	for _, want := range []string{"| 120 ms (still waiting after 30,000 ms), **missed** |", "| < 0.01 |"} {
		if got := r.String(); !strings.Contains(got, want) {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
	}
}
