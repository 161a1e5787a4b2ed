package mysqlbase

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/db/confine"
	"github.com/solevip/solevip/internal/db/locate"
)

// keyOption matches the options that name a file with a key or a certificate.
var keyOption = regexp.MustCompile(`^(file_key_management_file(name|key)|keyring_\w*file_data|ssl_(ca|cert|key|crl))$`)

// KeepKeys copies the files that such options name to the new data, if they are in the data directory.
// No base backup has them, and the server would not start without them.
func KeepKeys(swap local.Exchange, options map[string]string) error {
	for option, value := range options {
		path, isFile := strings.CutPrefix(value, "FILE:") // otherwise a filekey is the password itself
		if path == "" || !keyOption.MatchString(option) || strings.HasSuffix(option, "filekey") && !isFile {
			continue
		}
		if err := swap.Keep(path); err != nil {
			return fmt.Errorf("keep the file of %s: %w", option, err)
		}
	}
	return nil
}

// Settings returns the server's variables, or its options if it is down. They may be incomplete.
func (rb *Rebuilder) Settings(ctx context.Context) map[string]string {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	set, err := rb.variables(ctx)
	if err != nil && rb.host.o.Control == "" {
		if as, err := confine.To(rb.host.o.Data).Runner(); err == nil {
			set, _ = locate.Options(as, rb.host.kind.Sections, nil)
		}
	} else if err == nil { // MySQL's keyring component has no variables
		rows, _ := rb.host.rows(ctx, `SELECT status_value AS path FROM performance_schema.keyring_component_status
			WHERE status_key = 'Data_file'`)
		for _, row := range rows {
			set["keyring_component_file_data"] = row["path"]
		}
	}
	return set
}

// NameKeys adds a remedy to the error of a rebuild from a server that has encryption keys.
func NameKeys(err error, encrypted bool, remedy string) error {
	if err == nil || !encrypted {
		return err
	}
	return fmt.Errorf("%w; the primary uses encryption, so %s", err, remedy)
}
