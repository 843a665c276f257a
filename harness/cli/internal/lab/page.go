package lab

import (
	"html/template"
	"net/http"
	"strings"

	"github.com/stormwatch/stormwatch/harness/report"
	"github.com/stormwatch/stormwatch/harness/report/page"
)

// controls appear above the run on the live page: the manager, the active faults, and forms to inject and heal faults.
var controls = template.Must(template.New("controls").Parse(`
<p id="manager">{{with .State}}Workload {{.Workload}}, manager {{.Manager}}{{with .Waiting}}, which has not joined: {{.}}{{end}}{{end}}</p>
<form data-post="api/fault">
<label for="fault">Fault</label>
<input id="fault" name="fault" list="offers" autocomplete="off" spellcheck="false"
 placeholder="a fault, such as HangDisk(alpha/leader)" required>
<button>Inject</button>
<datalist id="offers">{{range .Offers}}<option value="{{.Fault}}">{{.About}}</option>{{end}}</datalist>
</form>
<div id="force">
{{range .State.Faults}}<form data-post="api/heal"><code>{{.Text}}</code><button name="fault" value="{{.Text}}">Heal</button></form>
{{end}}{{range .State.Switches}}<p><code>{{.}}</code> is switched on through failpoint's handler</p>
{{end}}{{if .State.Faults}}<form data-post="api/heal"><button>Heal all</button></form>{{end}}
</div>`))

// getPage responds with the live HTML report of the session.
func (s *session) getPage(w http.ResponseWriter, _ *http.Request) {
	var offers []faultOption
	for _, c := range s.world.Clusters() {
		offers = append(offers, s.faultOptions(c, "")...)
		for _, m := range c.Members() {
			offers = append(offers, s.faultOptions(c, m.Name())...)
		}
	}
	var live strings.Builder
	if err := controls.Execute(&live, struct {
		State  State
		Offers []faultOption
	}{s.state(), offers}); err != nil {
		writeError(w, http.StatusInternalServerError, err)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "frame-ancestors 'none'") // the rest of the policy is in the page itself
	r := s.snapshot()
	runs := []report.Run{report.NewRun(r, s.schedule(r).String())}
	// A write error only means that the HTTP client has disconnected.
	_ = page.Write(w, runs, page.Options{Title: "Stormwatch lab", Live: template.HTML(live.String())})
}
