package replay

import (
	"errors"
	"flag"
	"strings"

	"github.com/solevip/solevip/test/kit/tier"
)

// ErrNotRequested means that the tests run on Go's own runtime to save time. The seeded runtime
// requires compiling the standard library and the module again.
var ErrNotRequested = errors.New("the runtime is seeded only with -run, a -sim flag, or make test-all")

// requested reports whether this run asks for the seeded runtime. The runner of a tier also passes
// -run, which is not such a request.
func requested(flags *flag.FlagSet) bool {
	found := tier.Exhaustive()
	flags.Visit(func(f *flag.Flag) {
		named := f.Name == "test.run" && f.Value.String() != "" && !tier.Strict()
		found = found || named || strings.HasPrefix(f.Name, "sim.")
	})
	return found
}
