package chaos

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFoldingKeepsWhatDiffers(t *testing.T) {
	var r Run
	for i := range 100 {
		r.events = append(r.events, &event{who: "client 1", what: "Range /k", result: fmt.Sprint("2 keys, revision ", i)})
	}
	r.events[10].result = "no leader"
	r.events[20].result = "0 keys, revision 20"
	r.events[30].who = "client 2"
	r.events[40].took = stallTime
	r.events[50].fault = "answered late"
	for i := range 4 {
		r.events[60+i].what = fmt.Sprint("Range /n", i)
	}

	story := r.Story()
	require.Regexp(t, `(?s)no leader.*0 keys.*client 2.*after 10.0s.*49 \(the last of 46 .*FAULT.*51\n.*/n1.*/n2.*the last of 45 `, story)
	require.Len(t, strings.Split(story, "\n"), 13)
}
