package mariadb

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/test/kit/tier"
)

// readOnlyWords are the values of read_only from MariaDB 12 on, and whether clients can write.
var readOnlyWords = map[string]bool{"OFF": true, "ON": false, "NO_LOCK": false, "NO_LOCK_NO_ADMIN": false}

func TestOnlyReadOnlyOffIsWritable(t *testing.T) {
	for word, want := range readOnlyWords {
		if f := (facts{set: map[string]string{"read_only": word}}); f.writable() != want || f.primary() != want {
			t.Errorf("with %s the server counts as writable: %v", word, !want)
		}
	}
}

// An older server evaluates the condition, with each word in the variable's place.
func TestTheConditionForAWritableServer(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	values := map[string]bool{"0": true, "1": false}
	for word, writable := range readOnlyWords {
		values[mysqlbase.Quote(word)] = writable
	}
	for value, want := range values {
		if got := a.get("SELECT " + strings.ReplaceAll(mysqlbase.Writable, "@@global.read_only", value)); (got == "1") != want {
			t.Errorf("with %s the condition is %s", value, got)
		}
	}
}

// As a number every word is 0, which would mean writable.
func TestNoQueryTakesReadOnlyForANumber(t *testing.T) {
	own, _ := filepath.Glob("*.go")
	shared, _ := filepath.Glob("../internal/mysqlbase/*.go")
	uses, found := regexp.MustCompile(`(CONCAT\()?@@(global\.)?read_only`), 0
	for _, path := range append(own, shared...) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := os.ReadFile(path)
		must(t, err)
		for _, use := range uses.FindAllString(string(text), -1) {
			if found++; !strings.HasPrefix(use, "CONCAT(") {
				t.Errorf("%s has %s; use mysqlbase.Writable", path, use)
			}
		}
	}
	if found == 0 {
		t.Error("no query was found")
	}
}
