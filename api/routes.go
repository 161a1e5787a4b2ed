package api

import (
	"context"
	"net/http"
)

// ReloadPath is where a reload is asked for.
const ReloadPath = "/v1/reload"

// The table of routes. [Handler] serves every row, and each method of [Client] sends one. A command
// may meet the daemon of another release, so a released row never changes.
var (
	statusRoute = add[noBody, Status](http.MethodGet, "/v1/status", serveStatus)
	watchRoute  = add[noBody, Status](http.MethodGet, "/v1/watch", serveWatch)
	reloadRoute = add[struct{}, Configuration](http.MethodPost, ReloadPath, serveReload)

	switchoverRoute   = post("/v1/switchover", Node.Switchover)
	outOfServiceRoute = postCommand("/v1/standby", Node.OutOfService)
	drainRoute        = post("/v1/drain", Node.Drain)
	workRoute         = post("/v1/work", Node.RunningWork)

	fenceTestRoute    = post("/v1/fence/test", Node.FenceTest)
	fenceOffRoute     = post("/v1/fence/off", Node.FenceOff)
	fenceUnfenceRoute = postCommand("/v1/fence/unfence", Node.FenceUnfence)
	fenceConfirmRoute = postCommand("/v1/fence/confirm", Node.FenceConfirm)
	maintenanceRoute  = post("/v1/maintenance", Node.Maintenance)

	clusterRoute       = post("/v1/cluster", Node.ChangeCluster)
	ledgerExportRoute  = add[noBody, LedgerBackup](http.MethodGet, "/v1/ledger/export", serveLedgerExport)
	ledgerSealRoute    = post("/v1/ledger/seal", Node.LedgerSeal)
	ledgerUnsealRoute  = postCommand("/v1/ledger/unseal", Node.LedgerUnseal)
	ledgerGCRoute      = add[noBody, LedgerGCAnswer](http.MethodPost, "/v1/ledger/gc", serveLedgerGC)
	ledgerConfirmRoute = postCommand("/v1/ledger/confirm", Node.LedgerConfirm)

	acceptLossRoute      = postCommand("/v1/database/entrust", Node.AcceptLoss)
	checkAcceptLossRoute = postCommand("/v1/database/check-entrust", Node.CheckAcceptLoss)
	rebuildRoute         = post("/v1/database/rebuild", Node.Rebuild)
	checkRebuildRoute    = post("/v1/database/check-rebuild", Node.CheckRebuild)
	vouchRoute           = postCommand("/v1/database/vouch", Node.Vouch)
	detachRoute          = postCommand("/v1/database/detach", Node.Detach)
	dismissRoute         = post("/v1/database/dismiss", Node.Dismiss)
	errantRoute          = post("/v1/database/extra", Node.Errant)
	verifyRoute          = add[VerifyRequest, verifyLine](http.MethodPost, "/v1/database/verify", serveVerify)
)

// route is a row of the table, with the types that travel on it as JSON.
type route[Request, Answer any] struct{ method, path string }

// command is a route whose only answer is success or an error.
type command[Request any] struct{ route[Request, struct{}] }

// noBody is the request of a route that has none. It is always nil.
type noBody any

// pattern names the route to an [http.ServeMux].
func (r route[Request, Answer]) pattern() string { return r.method + " " + r.path }

// handlers has the server's side of each row, by its pattern.
var handlers = map[string]func(Node) http.HandlerFunc{}

// add makes a row that has a handler of its own.
func add[Request, Answer any](method, path string, serve func(Node) http.HandlerFunc) route[Request, Answer] {
	r := route[Request, Answer]{method, path}
	handlers[r.pattern()] = serve
	return r
}

// post makes a row that passes the request's body to a method of the node.
func post[Request, Answer any](
	path string, do func(Node, context.Context, Request) (Answer, error),
) route[Request, Answer] {
	return add[Request, Answer](http.MethodPost, path, func(n Node) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			var a Answer
			req, err := body[Request](w, r)
			if err == nil {
				a, err = do(n, r.Context(), req)
			}
			answer(w, a, err)
		}
	})
}

// postCommand is [post] for a method that returns only an error.
func postCommand[Request any](path string, do func(Node, context.Context, Request) error) command[Request] {
	return command[Request]{post(path, func(n Node, ctx context.Context, r Request) (struct{}, error) {
		return struct{}{}, do(n, ctx, r)
	})}
}
