package request

import "path"

// otherClasses has the calls for which [Of] has no kind. A fault hits one only if it names its method, as the trials of a job do.
var otherClasses = map[string]Class{
	"SerializableRange": Read, "RangeStream": Read, "Txn": Read, "Compact": Write,
	"LeaseTimeToLive": Read, "LeaseLeases": Read, "Leader": Read,

	"Authenticate": Read, "AuthStatus": Read, "AuthEnable": Write, "AuthDisable": Write,
	"UserGet": Read, "UserList": Read, "UserAdd": Write, "UserDelete": Write, "UserChangePassword": Write,
	"UserGrantRole": Write, "UserRevokeRole": Write,
	"RoleGet": Read, "RoleList": Read, "RoleAdd": Write, "RoleDelete": Write, "RoleGrantPermission": Write, "RoleRevokePermission": Write,

	"MemberList": Read, "MemberAdd": Write, "MemberRemove": Write, "MemberUpdate": Write, "MemberPromote": Write,
	"Status": Read, "Alarm": Read, "Hash": Read, "HashKV": Read, "Snapshot": Snapshot,
	"Defragment": Write, "MoveLeader": Write, "Downgrade": Write,
}

// OfOther describes a call for which [Of] has no kind, by the full name of its gRPC method.
func OfOther(fullMethod string, message any) Request {
	r, _ := Of(message)
	r.Method = path.Base(fullMethod)
	if r.Method == "Range" {
		r.Method = "SerializableRange"
	}

	return r
}
