package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"reflect"
	"strings"
)

// StatusSocket is the path of the socket that answers only with the status, see [ReadOnly].
func StatusSocket(runDir string) string { return filepath.Join(runDir, "status.sock") }

// ReadOnly passes requests for the status to a [Handler], and refuses all others.
func ReadOnly(h http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle(statusRoute.pattern(), h)
	mux.Handle(watchRoute.pattern(), h)
	mux.HandleFunc(errantRoute.path, func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusForbidden, &Error{
			What: "permission denied: only root may read the rows and statements of a database",
			Hint: "run this command as root; solevip db status shows the positions and the tables",
		})
	})
	mux.HandleFunc(verifyRoute.path, func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusForbidden, &Error{
			What: "permission denied: only root may compare a database, because the result shows keys of rows",
			Hint: "run this command as root; solevip db status shows when each replica was last found equal",
		})
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusForbidden, &Error{What: "permission denied: members of group solevip may only read the status", Hint: "run this command as root"})
	})
	return mux
}

// dialDaemon connects to the control socket or, without the permission, to the status socket.
func dialDaemon(ctx context.Context, runDir string) (net.Conn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "unix", Socket(runDir))
	if !errors.Is(err, fs.ErrPermission) {
		return c, err
	}
	c, second := d.DialContext(ctx, "unix", StatusSocket(runDir))
	if errors.Is(second, fs.ErrNotExist) {
		return nil, err
	}
	return c, second
}

// maxText bounds each text of a request, in bytes. A reason is stored in the ledger, which every
// node receives with every beat.
const maxText = 4096

// checkTexts refuses a request that has too long a text.
func checkTexts(request any) error {
	v := reflect.ValueOf(request)
	if v.Kind() != reflect.Struct {
		return nil
	}
	for field, value := range v.Fields() {
		if value.Kind() == reflect.String && value.Len() > maxText {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			return &Error{
				What: fmt.Sprintf("the %s is too long: %d bytes, and the limit is %d", name, value.Len(), maxText),
				Hint: "nothing was changed; shorten it and run the command again",
			}
		}
	}
	return nil
}
