package rank

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/format"
)

// listWidth is the width of the requests in a list of problems. It leaves room for the list's indentation within 120 columns.
const listWidth = 120 - 4

// leaseID matches the ID of a lease, also at the end of a lock's key. The group is enough to tell a client's leases apart.
var leaseID = regexp.MustCompile(`\b[0-9a-f]{11,12}([0-9a-f]{4})$`)

// RequestLines formats a table of requests, with rows of at most width columns. It returns "" for a nil table.
func RequestLines(t *record.RequestTable, width int) string {
	if t == nil {
		return ""
	}

	var rows [][]string
	for _, row := range t.Rows {
		request := leaseID.ReplaceAllString(row.Request, "…$1")
		rows = append(rows, []string{fmt.Sprintf("%9s", format.Seconds(row.AtMs)), row.Source, request, row.Member, row.Result})
	}
	// These are the widths below which a column is not shortened. The result is the last column to be shortened.
	least := []int{12, 22, 34, 8, 20}
	lines := slices.Concat([]string{t.Heading}, format.Fit(rows, least, width), []string{t.Note})
	return strings.Trim(strings.Join(lines, "\n"), "\n")
}
