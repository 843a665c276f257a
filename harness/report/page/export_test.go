package page

import (
	"io"

	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
)

// WriteCard writes a page with only the card of a problem.
func WriteCard(w io.Writer, d rank.Description) error {
	return content{Problems: []problem{{Description: d, Status: rank.New}}}.write(w, nil)
}
