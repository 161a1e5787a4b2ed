package transfer

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"reflect"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/verify"
)

// recorder is a source that keeps its last request, and gives a fixed answer or error.
type recorder struct {
	request, answer any
	err             error
	wait            func(context.Context)
}

func reply[T any](ctx context.Context, r *recorder, request any) (T, error) {
	if r.request = request; r.wait != nil {
		r.wait(ctx)
	}
	answer, _ := r.answer.(T)
	return answer, r.err
}

func (r *recorder) List(ctx context.Context) (verify.Catalog, error) {
	return reply[verify.Catalog](ctx, r, nil)
}

func (r *recorder) Describe(ctx context.Context, names []verify.Name) ([]verify.Description, error) {
	return reply[[]verify.Description](ctx, r, names)
}

func (r *recorder) Split(ctx context.Context, request verify.SplitRequest) (verify.Split, error) {
	return reply[verify.Split](ctx, r, request)
}

func (r *recorder) Sum(ctx context.Context, pieces []verify.Piece) ([]verify.Sums, error) {
	return reply[[]verify.Sums](ctx, r, pieces)
}

func (r *recorder) Locate(ctx context.Context, piece verify.Piece) (verify.Range, error) {
	return reply[verify.Range](ctx, r, piece)
}

func (r *recorder) Mark(ctx context.Context) (verify.Mark, error) {
	return reply[verify.Mark](ctx, r, nil)
}

func (r *recorder) Await(ctx context.Context, position string) (bool, error) {
	return reply[bool](ctx, r, position)
}

// serving gives a source to db2, as the only other member of the group or/ders.
func serving(source verify.Source) func(*Options) {
	return func(o *Options) {
		o.Source = func(group, node string) (verify.Source, error) {
			if group != "or/ders" || node != "db2" {
				return nil, fmt.Errorf("%s is not a member of group %s", node, group)
			}
			return source, nil
		}
	}
}

func TestEveryCallOfASourceArrivesUnchangedOverOneConnection(t *testing.T) {
	own := &recorder{}
	asks, _ := pair(t, nil, serving(own))
	remote, handshakes := asks.Source("db1", "or/ders"), 0
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{TLSHandshakeStart: func() { handshakes++ }})

	table := verify.Name{Kind: verify.KindTable, Schema: "shop", Name: "größe <`'>"}
	key := []verify.Column{{Name: "id", Type: "varbinary"}}
	bound := verify.Bound{{0xff, 0}, {}, nil} // an empty value is not NULL
	span := verify.Span{Table: table, Key: key, After: bound}
	piece := verify.Piece{Span: span, Columns: key, Only: []uint32{1<<32 - 1}}
	split := verify.SplitRequest{Span: piece.Span, Rows: 1000, Count: 4}
	for name, row := range map[string]struct {
		request, answer any
		call            func() (any, error)
	}{
		"list": {nil, verify.Catalog{Series: "10.11", Objects: []verify.Object{{Name: table, Rows: 3}}},
			func() (any, error) { return remote.List(ctx) }},
		"describe": {[]verify.Name{table}, []verify.Description{{Exists: true, Definition: 1<<64 - 1, Columns: key}},
			func() (any, error) { return remote.Describe(ctx, []verify.Name{table}) }},
		"split": {split, verify.Split{Key: key, Bounds: []verify.Bound{bound}},
			func() (any, error) { return remote.Split(ctx, split) }},
		"sum": {[]verify.Piece{piece}, []verify.Sums{{Buckets: map[uint32]verify.Sum{7: {Rows: 2, Hash: 1<<64 - 1}}}},
			func() (any, error) { return remote.Sum(ctx, []verify.Piece{piece}) }},
		"locate": {piece, verify.Range{Key: "id", First: "1", Last: "9"},
			func() (any, error) { return remote.Locate(ctx, piece) }},
		"mark":  {nil, verify.Mark{Position: "0-1-5", Heartbeat: 9}, func() (any, error) { return remote.Mark(ctx) }},
		"await": {"0-1-5", true, func() (any, error) { return remote.Await(ctx, "0-1-5") }},
	} {
		own.answer = row.answer
		got, err := row.call()
		if err != nil || !reflect.DeepEqual(got, row.answer) || !reflect.DeepEqual(own.request, row.request) {
			t.Errorf("%s: asked %+v, and got %+v, %v", name, own.request, got, err)
		}
	}
	if handshakes != 1 {
		t.Errorf("%d handshakes", handshakes)
	}
}

func TestALargeCatalogArrives(t *testing.T) {
	catalog := verify.Catalog{Objects: make([]verify.Object, 300_000)}
	for i := range catalog.Objects {
		name := verify.Name{Kind: verify.KindTable, Schema: "customer", Name: fmt.Sprintf("%064d", i)}
		catalog.Objects[i] = verify.Object{Name: name, Rows: 1e9, Bytes: 1e12}
	}
	asks, _ := pair(t, nil, serving(&recorder{answer: catalog}))
	if got, err := asks.Source("db1", "or/ders").List(t.Context()); err != nil || !reflect.DeepEqual(got, catalog) {
		t.Errorf("%d objects came, %v", len(got.Objects), err)
	}
}

func TestOnlyMembersOfTheGroupReadItsData(t *testing.T) {
	own := &recorder{answer: true}
	asks, outsider := pair(t, nil, serving(own))
	unlisted, _ := pair(t, nil, serving(own), func(o *Options) { o.Peers = nil })
	old, _ := pair(t, nil)
	for name, row := range map[string]struct {
		source verify.Source
		want   string
	}{
		"another group":   {asks.Source("db1", "billing"), "db2 is not a member of group billing"},
		"no peer":         {unlisted.Source("db1", "or/ders"), "only members of a group"},
		"another cluster": {outsider.Source("db1", "or/ders"), "certificate"},
		"an older peer":   {old.Source("db1", "or/ders"), "checksums from db1: solevip on that node is too old"},
	} {
		_, err := row.source.Await(t.Context(), "0-1-5")
		if err == nil || !strings.Contains(err.Error(), row.want) || own.request != nil {
			t.Errorf("%s: %v; the source was asked for %v", name, err, own.request)
		}
	}
}

func TestASourcesFailuresAreErrors(t *testing.T) {
	own := &recorder{err: errors.New("the server is down")}
	asks, _ := pair(t, nil, serving(own))
	remote := asks.Source("db1", "or/ders")
	expect := func(want string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_, err := remote.Mark(t.Context())
	expect("checksums from db1: the server is down", err)
	own.err = nil
	_, err = remote.Sum(t.Context(), make([]verify.Piece, 2))
	expect("0 answers to 2 questions", err)
	_, err = remote.Await(t.Context(), strings.Repeat("x", requestLimit))
	expect("larger than 32 MB", err)
	_, err = asks.post(t.Context(), "db1", "checksums", "/v1/source/or%2Fders/sum", []byte(`[{"bits": "secret"}]`))
	expect("malformed", err)
}

func TestCancellingARequestCancelsTheRead(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	asks, _ := pair(t, nil, serving(&recorder{wait: func(read context.Context) {
		cancel()
		<-read.Done()
		close(ended)
	}}))
	if _, err := asks.Source("db1", "or/ders").Sum(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	<-ended
}
