package delivery

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// After a scheduling delay, a run is judged from a copy of its record. If Copy left out a field, such a run could get a different
// diagnosis.
func TestCopyHasEveryExportedField(t *testing.T) {
	var log Log
	for field, value := range reflect.ValueOf(&log).Elem().Fields() {
		if !field.IsExported() {
			continue
		}
		switch value.Kind() {
		case reflect.Slice:
			value.Set(reflect.MakeSlice(field.Type, 1, 1))
		case reflect.Map:
			value.Set(reflect.MakeMap(field.Type))
		case reflect.Pointer:
			value.Set(reflect.New(field.Type.Elem()))
		case reflect.Bool:
			value.SetBool(true)
		default:
			value.SetInt(1)
		}
	}
	require.Equal(t, &log, log.Copy())
}

func TestLeaseStaysLiveUntilRevocationIsConfirmed(t *testing.T) {
	log := New()
	log.RecordResponse(1, &pb.LeaseGrantRequest{}, &pb.LeaseGrantResponse{ID: 7, TTL: 10})
	log.RecordError("LeaseRevoke", &pb.LeaseRevokeRequest{ID: 7}, "deadline exceeded")
	require.Contains(t, log.LiveLeases(), int64(7), "the lease may yet expire")

	log.RecordResponse(1, &pb.LeaseRevokeRequest{ID: 7}, &pb.LeaseRevokeResponse{})
	require.Empty(t, log.LiveLeases())
}
