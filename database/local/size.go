package local

import "path/filepath"

// Size returns the bytes in a data directory, which may be a link. Links inside it aren't followed.
func Size(data string) uint64 { return sizeOf(data + string(filepath.Separator)) }
