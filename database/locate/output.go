package locate

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/host/proc"
)

const askWithin = 5 * time.Second

func ask(as proc.User, path string, args ...string) (string, error) {
	var out strings.Builder
	r, err := proc.Run(context.Background(), proc.Command{Path: path, Args: args, Env: proc.Env(), User: as,
		Stdout: &out, Timeout: askWithin})
	if err == nil && r.Code != 0 {
		why := cmp.Or(match(`^(?:.*(?:LOG|FATAL): +)?(.*)`, string(r.Output)), fmt.Sprint("exit status ", r.Code))
		err = fmt.Errorf("%s can't read the server's configuration: %s", filepath.Base(path), why)
	}
	return strings.TrimSpace(out.String()), err
}

// match returns the first group of a pattern in a text, or "".
func match(pattern, text string) string {
	return append(regexp.MustCompile(pattern).FindStringSubmatch(text), "", "")[1]
}

func number(text string, base int) uint16 {
	n, _ := strconv.ParseUint(text, base, 16)
	return uint16(n)
}
