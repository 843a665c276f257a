package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestRecordedValueHasNoSecret(t *testing.T) {
	for template, secret := range map[string]string{
		`{"password":"hunter\u0026more","id":{id}}`: "hunter",
		`{"pin":48151623,"id":{id}}`:                "48151623",
		`<password>hunter22</password>{id}`:         "hunter",
	} {
		w := FromTemplates([]Template{{Key: "/shop/db", Value: template}})
		first := RecordedValue(w, w.templates[0].Fill(0))
		second := RecordedValue(w, w.templates[0].Fill(1))

		assert.NotContains(t, first+second, secret, template)
		assert.NotEqual(t, first, second, template)
	}
}

// If two writes had the same recorded value, a view that is stuck at the first write would pass.
func TestRecordedValuesStayDistinct(t *testing.T) {
	for _, template := range []string{
		`{"password": "hunter{n}"}`, `{"password": "hunter\u0026{n}"}`, `{"token": "{n}hunter"}`, `{"password": "hunter{id}"}`,
		`password=111{n}`, `password={n}111`, `password=1111{n}`, `{"pin": 1111{n}}`,
	} {
		w := FromTemplates([]Template{{Key: "/shop/db", Value: template}})
		recorded := map[string]bool{}
		for i := range MaxN {
			value := RecordedValue(w, w.templates[0].Fill(i))
			assert.NotContains(t, value, "hunter", template)
			recorded[value] = true
		}
		assert.Equal(t, MaxN, len(recorded), template)
	}
}
