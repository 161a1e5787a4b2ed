package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/solevip/solevip/internal/cert"
)

// scrape asks for metrics as Prometheus does, wants them to be well formed and well named, and prints
// them: scrape URL [PKI SERVER], the directory with the certificate of prometheus and the server's name.
func scrape() {
	c := &http.Client{Timeout: 10 * time.Second}
	if len(os.Args) == 4 {
		pki := os.Args[2]
		t, err := cert.Load(filepath.Join(pki, "ca.crt"), filepath.Join(pki, "prometheus.crt"), filepath.Join(pki, "prometheus.key"))
		must(err)
		c.Transport = &http.Transport{TLSClientConfig: t.ClientFor(os.Args[3])}
	}
	text, err := fetch(c, os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	p := expfmt.NewTextParser(model.UTF8Validation)
	_, err = p.TextToMetricFamilies(bytes.NewReader(text))
	must(err)
	problems, err := promlint.New(bytes.NewReader(text)).Lint()
	must(err)
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "solevip_") { // the names of others are theirs
			must(fmt.Errorf("%s: %s", p.Metric, p.Text))
		}
	}
	os.Stdout.Write(text)
}

// get prints the status of an answer and its body: get URL [HOST], the name that is asked for.
func get() {
	r, err := http.NewRequest(http.MethodGet, os.Args[1], nil)
	must(err)
	if len(os.Args) == 3 {
		r.Host = os.Args[2]
	}
	resp, err := (&http.Client{Timeout: 10 * time.Second}).Do(r)
	must(err)
	defer resp.Body.Close()
	fmt.Println(resp.Status)
	_, err = io.Copy(os.Stdout, resp.Body)
	must(err)
}

func fetch(c *http.Client, url string) ([]byte, error) {
	resp, err := c.Get(url)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	return io.ReadAll(resp.Body)
}
