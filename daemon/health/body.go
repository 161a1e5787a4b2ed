package health

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// checkBody compares a page with the patterns and the digest. MD5 is what keepalived's files have;
// it detects a changed page, and is no protection against a forged one.
func (p HTTP) checkBody(res *http.Response) error {
	if p.Body == nil && p.NotBody == nil && p.MD5 == "" {
		return nil
	}
	digest := md5.New()
	b, err := io.ReadAll(io.TeeReader(io.LimitReader(res.Body, bodyLimit), digest))
	if err == nil && p.MD5 != "" {
		_, err = io.Copy(digest, res.Body)
	}
	if p.MatchHeaders {
		head := bytes.NewBufferString(res.Proto + " " + res.Status + "\r\n")
		_ = res.Header.Write(head) // a buffer takes everything
		b = fmt.Appendf(head.Bytes(), "\r\n%s", b)
	}
	switch sum := hex.EncodeToString(digest.Sum(nil)); {
	case err != nil:
		return fmt.Errorf("body: %w", err)
	case p.Body != nil && !p.Body.Match(b):
		return fmt.Errorf("the response body doesn't match %s", p.Body)
	case p.NotBody != nil && p.NotBody.Match(b):
		return fmt.Errorf("the response body matches %s", p.NotBody)
	case p.MD5 != "" && !strings.EqualFold(sum, p.MD5):
		return fmt.Errorf("the response body has MD5 %s, not %s", sum, p.MD5)
	}
	return nil
}
