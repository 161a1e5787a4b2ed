package transfer

import (
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/cert"
)

// The limits of a comparison's messages, in bytes. An object takes about 150 in a catalog.
const requestLimit, answerLimit = 32 << 20, 256 << 20

// sourceCall is a method of [verify.Source] as a route.
type sourceCall[Request, Answer any] struct {
	name string
	do   func(verify.Source, context.Context, Request) (Answer, error)
}

var (
	listCall     = withoutRequest("list", verify.Source.List)
	describeCall = sourceCall[[]verify.Name, []verify.Description]{"describe", verify.Source.Describe}
	splitCall    = sourceCall[verify.SplitRequest, verify.Split]{"split", verify.Source.Split}
	sumCall      = sourceCall[[]verify.Piece, []verify.Sums]{"sum", verify.Source.Sum}
	locateCall   = sourceCall[verify.Piece, verify.Range]{"locate", verify.Source.Locate}
	markCall     = withoutRequest("mark", verify.Source.Mark)
	awaitCall    = sourceCall[string, bool]{"await", verify.Source.Await}
)

func withoutRequest[A any](name string, do func(verify.Source, context.Context) (A, error)) sourceCall[struct{}, A] {
	return sourceCall[struct{}, A]{name, func(s verify.Source, ctx context.Context, _ struct{}) (A, error) {
		return do(s, ctx)
	}}
}

func (s *Service) routeSource(mux *http.ServeMux) {
	listCall.route(s, mux)
	describeCall.route(s, mux)
	splitCall.route(s, mux)
	sumCall.route(s, mux)
	locateCall.route(s, mux)
	markCall.route(s, mux)
	awaitCall.route(s, mux)
}

func (c sourceCall[Request, Answer]) route(s *Service, mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/source/{group}/"+c.name, func(w http.ResponseWriter, r *http.Request) {
		who, admitted := s.admitComparison(w, r, s.o.Source != nil)
		if !admitted {
			return
		}
		source, err := s.o.Source(r.PathValue("group"), who)
		if err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		var request Request
		if !readRequest(w, r, &request) {
			return
		}
		answer, err := c.do(source, r.Context(), request)
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		// This holds no second copy of a large catalog. The peer notices an answer that breaks off.
		_ = jsonv2.MarshalWrite(w, answer, json.DefaultOptionsV1())
	})
}

// admitComparison returns the peer that asks. It answers the request itself if it refuses it.
func (s *Service) admitComparison(w http.ResponseWriter, r *http.Request, served bool) (who string, admitted bool) {
	who, err := cert.PeerName(*r.TLS)
	switch _, known := s.o.Peers[who]; {
	case err != nil || !known:
		http.Error(w, "only members of a group may compare its data", http.StatusForbidden)
	case !served:
		http.NotFound(w, r)
	default:
		return who, true
	}
	return "", false
}

// readRequest answers the request itself if it fails. It reads the body to its end, because only
// then does package http cancel the request's context when the peer hangs up.
func readRequest(w http.ResponseWriter, r *http.Request, into any) (ok bool) {
	err := jsonv2.UnmarshalRead(http.MaxBytesReader(w, r.Body, requestLimit), into, json.DefaultOptionsV1())
	if err != nil {
		http.Error(w, "the request "+describeUnreadable(err), http.StatusBadRequest)
	}
	return err == nil
}

// describeUnreadable says why a message was not decoded. The decoder's own error may quote a key.
func describeUnreadable(err error) string {
	if large, is := errors.AsType[*http.MaxBytesError](err); is {
		return fmt.Sprintf("is larger than %d MB", large.Limit>>20)
	}
	return "broke off, or is malformed"
}

func (c sourceCall[Request, Answer]) ask(ctx context.Context, at remoteSource, request Request) (none Answer, _ error) {
	const what = "checksums"
	text, err := json.Marshal(request)
	if err != nil {
		return none, err
	}
	if len(text) > requestLimit { // the peer would hang up before its refusal arrives
		return none, fmt.Errorf("%s from %s: the request is larger than %d MB", what, at.node, requestLimit>>20)
	}
	resp, err := at.service.post(ctx, at.node, what, "/v1/source/"+url.PathEscape(at.group)+"/"+c.name, text)
	if err != nil {
		return none, err
	}
	defer resp.Body.Close()
	var answer Answer
	err = jsonv2.UnmarshalRead(http.MaxBytesReader(nil, resp.Body, answerLimit), &answer, json.DefaultOptionsV1())
	switch {
	case err == nil:
		return answer, nil
	case ctx.Err() != nil:
		return none, context.Cause(ctx)
	}
	return none, fmt.Errorf("%s from %s: the answer %s", what, at.node, describeUnreadable(err))
}

// askForEach is ask for a call that returns one answer for each item of its request.
func askForEach[Item, Answer any](
	ctx context.Context, c sourceCall[[]Item, []Answer], at remoteSource, items []Item,
) ([]Answer, error) {
	answers, err := c.ask(ctx, at, items)
	if err == nil && len(answers) != len(items) {
		return nil, fmt.Errorf("checksums from %s: %d answers to %d questions", at.node, len(answers), len(items))
	}
	return answers, err
}

// Source returns a reader of a group's server on another member. A call that is cancelled also ends there.
func (s *Service) Source(node, group string) verify.Source { return remoteSource{s, node, group} }

type remoteSource struct {
	service     *Service
	node, group string
}

func (r remoteSource) List(ctx context.Context) (verify.Catalog, error) {
	return listCall.ask(ctx, r, struct{}{})
}

func (r remoteSource) Describe(ctx context.Context, names []verify.Name) ([]verify.Description, error) {
	return askForEach(ctx, describeCall, r, names)
}

func (r remoteSource) Split(ctx context.Context, request verify.SplitRequest) (verify.Split, error) {
	return splitCall.ask(ctx, r, request)
}

func (r remoteSource) Sum(ctx context.Context, pieces []verify.Piece) ([]verify.Sums, error) {
	return askForEach(ctx, sumCall, r, pieces)
}

func (r remoteSource) Locate(ctx context.Context, piece verify.Piece) (verify.Range, error) {
	return locateCall.ask(ctx, r, piece)
}

func (r remoteSource) Mark(ctx context.Context) (verify.Mark, error) {
	return markCall.ask(ctx, r, struct{}{})
}

func (r remoteSource) Await(ctx context.Context, position string) (bool, error) {
	return awaitCall.ask(ctx, r, position)
}
