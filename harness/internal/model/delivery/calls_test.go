package delivery

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// readAs lists the RPCs that the delivery log interprets, with what each one means to the log. notRead lists all other RPCs, with the
// reason why the log ignores them.
var (
	readAs = map[string]string{
		"Range RangeStream":         "a read, and a poll if it is repeated",
		"Watch":                     "a watch and its events",
		"Txn":                       "its operations, and a poll of the keys whose revision or version it compares",
		"Put":                       "a put",
		"Lock Campaign Proclaim":    "a put under the lease",
		"DeleteRange Unlock Resign": "a deletion",
		"LeaseGrant LeaseKeepAlive": "the time until which a lease lives",
		"LeaseRevoke":               "a deletion of the lease's keys",
	}
	notRead = map[string]string{
		"Leader Observe":              "they return only keys under leases, which the load cannot update",
		"LeaseTimeToLive LeaseLeases": "they renew nothing and return no values",
		"Snapshot Hash HashKV":        "they are about the whole database",

		"Compact Alarm Status Defragment MoveLeader Downgrade":                                "maintenance",
		"MemberAdd MemberRemove MemberUpdate MemberList MemberPromote":                        "membership",
		"AuthEnable AuthDisable AuthStatus Authenticate":                                      "authentication",
		"UserAdd UserGet UserList UserDelete UserChangePassword UserGrantRole UserRevokeRole": "users",
		"RoleAdd RoleGet RoleList RoleDelete RoleGrantPermission RoleRevokePermission":        "roles",
	}
)

func TestEveryRPCIsClassified(t *testing.T) {
	listed := map[string]bool{}
	for read, table := range map[bool]map[string]string{true: readAs, false: notRead} {
		for names := range table {
			for name := range strings.FieldsSeq(names) {
				listed[name] = read
			}
		}
	}
	check := func(m protoreflect.MethodDescriptor) {
		want, known := listed[string(m.Name())]
		require.True(t, known, "%s is new: decide how it is read", m.FullName())
		delete(listed, string(m.Name()))
		call, read := CallOf(fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()))
		require.Equal(t, want, read, m.FullName())
		if !read {
			return
		}
		require.Equal(t, m.Input().FullName(), call.Request.ProtoReflect().Descriptor().FullName())
		require.Equal(t, m.Output().FullName(), call.Response.ProtoReflect().Descriptor().FullName())
		var paths []string
		for _, match := range regexp.MustCompile(`"/v3/([^"]+)"`).FindAllStringSubmatch(fmt.Sprint(m.Options()), -1) {
			paths = append(paths, match[1])
		}
		require.ElementsMatch(t, paths, call.Paths, m.FullName())
	}
	for file := range protoregistry.GlobalFiles.RangeFiles {
		if name := string(file.Package()); name != "etcdserverpb" && !strings.HasPrefix(name, "v3") {
			continue
		}
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				check(methods.Get(j))
			}
		}
	}
	require.Empty(t, listed, "etcd has no such RPCs")
}

func TestComparisonDeliversOnlyUnchangedKeys(t *testing.T) {
	mod := func(result pb.Compare_CompareResult, revision int64, end string) *pb.Compare {
		return &pb.Compare{
			Key: []byte("a"), RangeEnd: []byte(end), Result: result, Target: pb.Compare_MOD,
			TargetUnion: &pb.Compare_ModRevision{ModRevision: revision},
		}
	}
	version := &pb.Compare{Key: []byte("a"), Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: 2}}
	created := &pb.Compare{Key: []byte("a"), Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 5}}
	only := func(c ...*pb.Compare) *pb.TxnRequest { return &pb.TxnRequest{Compare: c} }
	putting := func(key string) *pb.TxnRequest {
		put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
		return &pb.TxnRequest{Compare: []*pb.Compare{version}, Success: []*pb.RequestOp{put}}
	}
	for name, test := range map[string]struct {
		txn                        *pb.TxnRequest
		succeeded, delivers, polls bool
	}{
		"a true comparison for an equal revision is a delivery and a poll": {only(mod(pb.Compare_EQUAL, 5, "")), true, true, true},
		"a false comparison for an equal revision is only a poll":          {only(mod(pb.Compare_EQUAL, 5, "")), false, false, true},
		"a true comparison for an equal version is a delivery and a poll":  {only(version), true, true, true},
		"a false comparison for a newer revision is a delivery and a poll": {only(mod(pb.Compare_GREATER, 5, "")), false, true, true},
		"a true comparison for a newer revision is only a poll":            {only(mod(pb.Compare_GREATER, 5, "")), true, false, true},
		"a failed transaction with two comparisons is only a poll": {
			only(mod(pb.Compare_GREATER, 5, ""), version), false, false, true,
		},
		"a true comparison that all keys of a range are older is a delivery and a poll": {
			only(mod(pb.Compare_LESS, 5, "b")), true, true, true,
		},
		"a false comparison that all keys of a range are newer is neither a delivery nor a poll": {
			only(mod(pb.Compare_GREATER, 5, "b")), false, false, false,
		},
		"finding that a key is absent is neither a delivery nor a poll": {
			only(mod(pb.Compare_EQUAL, 0, "")), true, false, false,
		},
		"finding that a key exists is neither a delivery nor a poll": {
			only(mod(pb.Compare_LESS, 1, "")), false, false, false,
		},
		"comparing a lock key's create revision is neither a delivery nor a poll":  {only(created), true, false, false},
		"a compare-and-swap of one key is a delivery but not a poll":               {putting("a"), true, true, false},
		"a comparison that guards a write to another key is a delivery and a poll": {putting("b"), true, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			l := New()
			l.RecordResponse(1, test.txn, &pb.TxnResponse{Succeeded: test.succeeded})
			require.Equal(t, test.delivers, len(l.Updates) > 0, "tells")
			require.Equal(t, test.polls, len(l.reads) > 0, "polls")
		})
	}
}
