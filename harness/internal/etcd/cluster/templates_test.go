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
