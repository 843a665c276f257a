package promise

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPagesNameOnlyExistingFunctions(t *testing.T) {
	for _, line := range codeRE.FindAllString(pages, -1) {
		for _, name := range strings.Fields(line)[1:] {
			require.Contains(t, sourceOf(name), " "+name+"(")
		}
	}
}
