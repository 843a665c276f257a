package oracle

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEvidenceNamesSectionsOfTheGuideThatAreThere(t *testing.T) {
	text, err := os.ReadFile("../../" + guide)
	require.NoError(t, err)
	for _, r := range append(refusals, refusal{section: trustedWatch}, refusal{section: ignoredUpdate}) {
		title := strings.ReplaceAll(r.section, "-", " ")
		require.Contains(t, strings.ToLower(string(text)), "\n## "+title)
	}
}
