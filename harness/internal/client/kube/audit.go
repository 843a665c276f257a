package kube

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/record"
)

// The API server has two users: the controller, and the harness, whose token the context "work" shares. policy makes the server log the
// controller's watches and its use of Lease objects, and the changes of both users. Events and reviews change nothing, and are left out.
const (
	controllerUser = "controller"
	harnessUser    = "stormwatch"
	auditPolicy    = `{"apiVersion":"audit.k8s.io/v1","kind":"Policy","omitStages":["RequestReceived"],"omitManagedFields":true,"rules":[
{"level":"Metadata","users":["controller"],"verbs":["watch"]},
{"level":"Metadata","users":["controller"],"verbs":["get"],"resources":[{"group":"coordination.k8s.io","resources":["leases"]}]},
{"level":"None","users":["stormwatch"],"resources":[{"group":"coordination.k8s.io"},{"group":"apiextensions.k8s.io"}]},
{"level":"None","resources":[{"resources":["events","serviceaccounts/token"]},
  {"group":"events.k8s.io"},{"group":"authentication.k8s.io"},{"group":"authorization.k8s.io"}]},
{"level":"RequestResponse","users":["controller","stormwatch"],"verbs":["create","update","patch","delete","deletecollection"]}]}`
)

// pastTense has the past tense of the verbs that change an object.
var pastTense = map[string]string{
	"create": record.Created, "update": record.Changed, "patch": record.Changed, "delete": record.Deleted,
	"deletecollection": record.DeletedAll,
}

// AuditEntry is an entry of the audit log: a change of an object, a read of a Lease object, or the start or end of a watch.
type AuditEntry struct {
	// Deed lacks its cluster and its time. Did is empty unless the request was a change.
	record.Deed
	Received, Answered time.Time
	// Conflict means that the server refused the change, because the object had changed meanwhile.
	Conflict bool
	// Watch identifies a watch, and Ended says that this is its end.
	Watch string
	Ended bool
	// Lease is the etcd key of a Lease object; empty for other objects. Holder holds it for Duration, counted from Renewed.
	Lease, Holder string
	Renewed       time.Time
	Duration      time.Duration

	list    string            // the API path that lists the resource
	version int64             // the resource version after a write; zero if the write has certainly changed something
	fields  map[string]uint64 // hashes of the object's values after the write, by path; nil if the answer does not show them
	// releases means that the request removes a finalizer, or all of them, from an object that has been deleted.
	releases bool
}

// event is a line of the audit log.
type event struct {
	AuditID, Stage, Verb, RequestURI         string
	RequestReceivedTimestamp, StageTimestamp time.Time
	User                                     struct{ Username string }
	ObjectRef                                struct{ APIGroup, APIVersion, Resource, Subresource, Namespace, Name string }
	ResponseStatus                           struct{ Code int }
	RequestObject, ResponseObject            json.RawMessage
}

// ParseAuditEntry reads a line of an API server's audit log. ok is false for other lines, for dry runs, and for changes that the server
// refused, except for conflicts.
func ParseAuditEntry(line string) (d AuditEntry, ok bool) {
	var e event
	if json.Unmarshal([]byte(line), &e) != nil || e.Verb == "" {
		return d, false
	}
	var sent, now object
	_, _ = json.Unmarshal(e.RequestObject, &sent), json.Unmarshal(e.ResponseObject, &now) // either may be missing, or have another shape
	if strings.Contains(e.RequestURI, "dryRun=All") || strings.HasPrefix(e.Verb, "delete") && len(sent.DryRun) > 0 ||
		len(sent.DeleteOptions.DryRun) > 0 {
		return d, false
	}
	ref, code := e.ObjectRef, e.ResponseStatus.Code
	name, kind := path.Join(ref.Namespace, cmp.Or(ref.Name, now.Metadata.Name)), now.Kind
	subresource := ref.Subresource != "" && ref.Subresource != "status" // it answers with an object of its own, such as a Scale
	if kind == "Status" || e.Verb == "deletecollection" {
		kind = ""
	}
	d.Received, d.Answered, d.Did = e.RequestReceivedTimestamp, e.StageTimestamp, pastTense[e.Verb]
	if removed := e.Verb == "delete" || now.Metadata.DeletionTimestamp != ""; kind != "" && (!removed || now.isTerminating()) {
		d.version, _ = strconv.ParseInt(now.Metadata.ResourceVersion, 10, 64) // the answer to a removal has the last version
	}
	partial := subresource || kind == "PartialObjectMetadata" || kind == "Table"
	if partial {
		kind = ""
	}
	d.Object, d.Foreign = strings.TrimSpace(cmp.Or(kind, ref.Resource)+" "+name), e.User.Username == harnessUser
	switch {
	case e.Verb == "watch":
		d.Watch, d.Ended, d.Object = e.AuditID, e.Stage != "ResponseStarted", d.Object+selectors(e.RequestURI)
		return d, true
	case ref.Resource == "leases" && ref.APIGroup == "coordination.k8s.io":
		d.Lease, d.Holder = LeaseKey(name), now.Spec.HolderIdentity
		d.Renewed, d.Duration = now.Spec.RenewTime, time.Duration(now.Spec.LeaseDurationSeconds)*time.Second
		if code/100 != 2 {
			d.Did = ""
		} else if d.Did == record.Deleted {
			d.Holder = ""
		}
		return d, true
	case ref.Subresource != "":
		d.Object += " (" + ref.Subresource + ")"
	case code == http.StatusCreated: // by a server-side apply, perhaps
		d.Did = record.Created
	}
	d.Resource, d.Name = ref.Resource, name
	d.Checked = sent.Preconditions.ResourceVersion != "" || sent.Metadata.ResourceVersion != ""
	if d.list = path.Join("/apis", ref.APIGroup, ref.APIVersion, ref.Resource); ref.APIGroup == "" {
		d.list = path.Join("/api", ref.APIVersion, ref.Resource)
	}
	if code == http.StatusConflict && e.Verb != "create" { // any replica may make sure that an object exists
		d.Conflict = true
		return d, true
	}
	if code >= http.StatusInternalServerError && e.Verb != "create" { // it may still have happened, but is not held against the replica
		d.Foreign = true
		return d, d.Did != ""
	}
	if d.Partial = partial; now.Metadata.UID != "" && !subresource && (d.Did != record.Deleted || now.isTerminating()) {
		describe(&d.Deed, e.ResponseObject)
	}
	switch {
	case d.Did == record.Deleted:
		d.fields = map[string]uint64{}
	case d.Terminating:
		d.releases = ref.Subresource == "" && d.Finalizers != "" && (e.Verb == "patch" && removesFinalizers(e.RequestObject) ||
			e.Verb == "update" && sent.Metadata.Name != "" && len(sent.Metadata.Finalizers) == 0)
	case d.UID != "" && !partial:
		d.fields = fieldHashes(e.ResponseObject)
	}
	return d, code/100 == 2 && d.Did != "" && (d.Did != record.DeletedAll || len(now.Items) > 0)
}

// selectors returns the selectors of a watch, to be appended to its resource.
func selectors(uri string) (text string) {
	_, query, _ := strings.Cut(uri, "?")
	values, _ := url.ParseQuery(query)
	for _, selector := range append(values["labelSelector"], values["fieldSelector"]...) {
		text += " " + selector
	}
	return text
}
