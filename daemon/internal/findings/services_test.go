package findings

import (
	"crypto/sha512"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/service"
)

// noise is a text that compresses badly.
func noise(seed any) string { return fmt.Sprintf("%x", sha512.Sum512(fmt.Append(nil, seed))) }

// manyGroups has five items in each group. About half of the groups run.
func manyGroups(n int) (Catalog, Reports) {
	lists, reports := map[string]service.List{}, Reports{}
	for g := range n {
		group, r := fmt.Sprint("g", g), service.Report{}
		for i := range 5 {
			name := noise(5*g + i)[:20]
			lists[group] = append(lists[group], service.Spec{Kind: service.KindUnit, Name: name})
			r.Items = append(r.Items, service.ItemReport{Kind: service.KindUnit, Name: name, Result: service.Result{State: digits[1+noise(g)[0]%2]}})
		}
		reports[group] = r
	}
	return NewCatalog(lists), reports
}

func published(c Catalog, reports Reports) string {
	return Encode(api.Findings{Problems: samples}, nil, Pack(c, reports), boot)
}

func TestReportsArriveWholeAtANodeWithAnotherFile(t *testing.T) {
	c, sent := manyGroups(2)
	sent["files"] = service.Report{Down: "a", Waits: "b", FormerHook: "c", Items: []service.ItemReport{{
		Kind: service.KindMount, Name: "a", Result: service.Result{State: service.Failed, Why: "d"}, Action: service.Stopping,
		Stray: true, StopFailed: true, Restarts: 2, LastError: "<é>", Note: "f", Pending: service.Changed,
	}}}
	text := published(c, sent)
	if diff := cmp.Diff(sent, Services(text, boot, NewCatalog(nil))); diff != "" {
		t.Error(diff)
	}
	if got := Services(text, arbiter.Boot{Node: "db1", Kernel: "next"}, c); got != nil {
		t.Errorf("the next boot has %v", got)
	}
}

func TestAThousandGroupsFitBesideAnErrorAndTheProblems(t *testing.T) {
	c, sent := manyGroups(1000)
	sent["g7"].Items[1].LastError = "killed by signal 9"
	text := published(c, sent)
	if !cmp.Equal(sent, Services(text, boot, c)) || read(text, arbiter.Node{Boot: boot}).MoreWarnings > 0 {
		t.Errorf("something is missing in %s", text)
	}
	if published(c, sent) != text {
		t.Error("the same reports would be written to the ledger again")
	}
	other, _ := manyGroups(999)
	if diff := cmp.Diff(Reports{"g7": sent["g7"]}, Services(text, boot, other)); diff != "" {
		t.Errorf("with another file: %s", diff)
	}
}

func TestPresentTroubleComesBeforeOldErrors(t *testing.T) {
	c, sent := manyGroups(100)
	for group, r := range sent {
		r.Items[0].LastError = noise(group)
	}
	sent["g99"].Items[0].Stray = true
	if got := Services(published(c, sent), boot, c); len(got) != 100 || !got["g99"].Items[0].Stray {
		t.Errorf("%d groups; the stray is %+v", len(got), got["g99"])
	}
}

func FuzzServices(f *testing.F) {
	c, sent := manyGroups(40)
	f.Add(Pack(c, sent))
	f.Add([]byte("12-9"))
	f.Fuzz(func(t *testing.T, data []byte) {
		unpack(c, data)
		want := c.reports(string(data))
		if diff := cmp.Diff(want, c.reports(c.states(want))); diff != "" {
			t.Error(diff)
		}
	})
}
