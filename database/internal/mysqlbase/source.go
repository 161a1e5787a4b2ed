package mysqlbase

import "github.com/solevip/solevip/database/verify"

// Source implements [database.Verifier].
func (s Shared) Source() verify.Source { return nil }
