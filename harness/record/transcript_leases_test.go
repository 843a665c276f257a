package record

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
)

func linesOfLog(log *delivery.Log) []string {
	r := Empty()
	r.End = time.Hour
	r.Deliveries = map[string]*delivery.Log{"alpha": log.Copy()}
	return plainLines(r)
}

func register(log *delivery.Log, key string, lease int64) {
	log.RecordResponse(1, &pb.LeaseGrantRequest{}, &pb.LeaseGrantResponse{ID: lease, TTL: 10})
	log.RecordResponse(1, &pb.PutRequest{Key: []byte(key), Value: []byte("secret"), Lease: lease}, &pb.PutResponse{})
}

func TestTranscriptShowsConfirmedChangesOfLeases(t *testing.T) {
	key := []byte("/nodes/\x01")
	log := delivery.New()
	register(log, string(key), 0xa1)
	log.RecordResponse(1, &pb.PutRequest{Key: []byte("/unleased")}, &pb.PutResponse{})
	log.RecordResponse(1, &pb.DeleteRangeRequest{Key: []byte("/unleased")}, &pb.DeleteRangeResponse{})

	log.Advance(1*s, 0, true)
	log.RecordResponse(1, &pb.PutRequest{Key: key, IgnoreLease: true}, &pb.PutResponse{})
	log.RecordError("DeleteRange", &pb.DeleteRangeRequest{Key: key}, "deadline exceeded")
	log.RecordError("LeaseRevoke", &pb.LeaseRevokeRequest{ID: 0xa1}, "deadline exceeded")

	log.Advance(2*s, 0, true)
	log.RecordResponse(1, &pb.PutRequest{Key: key}, &pb.PutResponse{})
	log.RecordResponse(1, &pb.DeleteRangeRequest{Key: key}, &pb.DeleteRangeResponse{})
	log.RecordResponse(1, &pb.LeaseRevokeRequest{ID: 0xa1}, &pb.LeaseRevokeResponse{})

	require.Equal(t, []string{
		"0.000s was granted lease a1 (TTL 10s)",
		`0.000s put "/nodes/\x01" (lease a1)`,
		`1.000s put "/nodes/\x01"`,
		`2.000s put "/nodes/\x01" without a lease`,
		`2.000s deleted "/nodes/\x01"`,
		"2.000s revoked lease a1",
		"3600.000s end",
	}, linesOfLog(log))
}

func TestLeaseForEachJobIsFolded(t *testing.T) {
	log := delivery.New()
	for i := range 100 {
		lease := int64(0x694d7a0000000100 + i)
		log.Advance(time.Duration(i)*s, 0, true)
		register(log, fmt.Sprintf("/lock/%x", lease), lease)
		log.RecordResponse(1, &pb.LeaseRevokeRequest{ID: lease}, &pb.LeaseRevokeResponse{})
	}

	shown := linesOfLog(log)
	require.Len(t, shown, 7, "the first and the last of three lines, and the end")
	require.Contains(t, shown, "99.000s revoked lease 694d7a0000000163 (the last of 100 since 0.000s)")
}
