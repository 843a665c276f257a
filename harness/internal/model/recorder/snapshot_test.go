package recorder_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness/bound"
	"github.com/stormwatch/stormwatch/harness/internal/model/recorder"
	"github.com/stormwatch/stormwatch/harness/record"
)

func TestCopySharesNoSlices(t *testing.T) {
	r := recorder.New(bound.Production())
	parts := func(of *record.Record) []reflect.Value {
		return []reflect.Value{reflect.ValueOf(of).Elem(), reflect.ValueOf(of.Run).Elem()}
	}
	var live []reflect.Value
	r.Look(func(rec *record.Record) { live = parts(rec) })
	for _, part := range live {
		for i := range part.NumField() {
			if f := part.Field(i); f.Kind() == reflect.Slice {
				f.Set(reflect.MakeSlice(f.Type(), 1, 1))
			}
		}
	}
	for n, copied := range parts(r.Copy()) {
		for i := range copied.NumField() {
			name := copied.Type().Field(i).Name
			// Copy derives Others and Losses from the rest of the record, instead of copying them.
			if copied.Field(i).Kind() != reflect.Slice || name == "Others" || name == "Losses" {
				continue
			}
			require.Equal(t, 1, copied.Field(i).Len(), name)
			require.NotEqual(t, live[n].Field(i).Pointer(), copied.Field(i).Pointer(), name)
		}
	}
}
