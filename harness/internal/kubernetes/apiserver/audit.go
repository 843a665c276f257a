package apiserver

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/audit"
)

// The API server has two users: the controller, and the harness, whose token is also used by the kubeconfig context "work". auditPolicy
// makes the server log the controller's watches, its use of Lease objects, and the writes of both users. It leaves out Events, token
// requests and access reviews, which do not change the state that is judged.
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

// pastTense maps each API verb that changes an object to the value for [audit.Write.Did].
var pastTense = map[string]string{
	"create": audit.Created, "update": audit.Changed, "patch": audit.Changed, "delete": audit.Deleted,
	"deletecollection": audit.DeletedAll,
}

// AuditEntry is an entry of the audit log: a change of an object, a read of a Lease object, or the start or end of a watch.
type AuditEntry struct {
	// Write describes the write, without its cluster and times. Its Did is empty unless the request was a write.
	audit.Write
	Received, Answered time.Time
	// Conflict means that the server refused the change, because the object had changed meanwhile.
	Conflict bool
	// Watch is the audit ID of a watch request. Ended means that this entry marks the end of that watch.
	Watch string
	Ended bool
	// Lease is the etcd key of a Lease object, and empty for other objects. Holder holds that Lease for Duration, counted from Renewed.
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

	sent, now object // RequestObject and ResponseObject, parsed
}

// ParseAuditEntry reads a line of an API server's audit log. ok is false for other lines, for dry runs, and for changes that the server
// refused, except for conflicts.
func ParseAuditEntry(line string) (d AuditEntry, ok bool) {
	var e event
	if json.Unmarshal([]byte(line), &e) != nil || e.Verb == "" {
		return d, false
	}
	_ = json.Unmarshal(e.RequestObject, &e.sent) // either may be missing, or have another shape
	_ = json.Unmarshal(e.ResponseObject, &e.now)
	if e.isDryRun() {
		return d, false
	}

	d = e.entry()
	switch {
	case e.Verb == "watch":
		d.Watch = e.AuditID
		d.Ended = e.Stage != "ResponseStarted"
		d.Object += selectors(e.RequestURI)
		return d, true
	case e.ObjectRef.Resource == "leases" && e.ObjectRef.APIGroup == "coordination.k8s.io":
		e.describeLease(&d)
		return d, true
	}

	e.describeTarget(&d)
	code := e.ResponseStatus.Code
	switch {
	// A conflict on create is not recorded, since any replica may try to create an object just to make sure that it exists.
	case code == http.StatusConflict && e.Verb != "create":
		d.Conflict = true
		return d, true
	// After a server error, the write may or may not have been applied. Record it as foreign, so that the replica is not blamed for it.
	case code >= http.StatusInternalServerError && e.Verb != "create":
		d.Foreign = true
		return d, d.Did != ""
	}

	e.describeResult(&d)
	deletedNothing := d.Did == audit.DeletedAll && len(e.now.Items) == 0
	return d, e.succeeded() && d.Did != "" && !deletedNothing
}

func (e *event) succeeded() bool { return e.ResponseStatus.Code/100 == 2 }
func (e *event) name() string {
	return path.Join(e.ObjectRef.Namespace, cmp.Or(e.ObjectRef.Name, e.now.Metadata.Name))
}

func (e *event) isDryRun() bool {
	inOptions := strings.HasPrefix(e.Verb, "delete") && len(e.sent.DryRun) > 0
	return inOptions || len(e.sent.DeleteOptions.DryRun) > 0 || strings.Contains(e.RequestURI, "dryRun=All")
}

// kind returns the kind of the object in the response; empty if it has none.
func (e *event) kind() string {
	if e.now.Kind == "Status" || e.Verb == "deletecollection" {
		return ""
	}
	return e.now.Kind
}

// returnsOtherObject reports whether the request is for a subresource that answers with an object of its own, such as a Scale.
func (e *event) returnsOtherObject() bool {
	return e.ObjectRef.Subresource != "" && e.ObjectRef.Subresource != "status"
}

// isPartial reports whether the response lacks the object's values.
func (e *event) isPartial() bool {
	return e.returnsOtherObject() || e.kind() == "PartialObjectMetadata" || e.kind() == "Table"
}

// entry returns an AuditEntry with the fields that are common to watches, Lease requests and writes.
func (e *event) entry() AuditEntry {
	d := AuditEntry{Received: e.RequestReceivedTimestamp, Answered: e.StageTimestamp}
	d.Did = pastTense[e.Verb]
	d.Foreign = e.User.Username == harnessUser

	kind := e.kind()
	removes := e.Verb == "delete" || e.now.Metadata.DeletionTimestamp != ""
	isGone := removes && !e.now.isTerminating() // the response then shows the object's last version, not a new one
	if kind != "" && !isGone {
		d.version, _ = strconv.ParseInt(e.now.Metadata.ResourceVersion, 10, 64)
	}
	if kind == "" || e.isPartial() {
		kind = e.ObjectRef.Resource
	}
	d.Object = strings.TrimSpace(kind + " " + e.name())
	return d
}

func (e *event) describeLease(d *AuditEntry) {
	d.Lease = LeaseKey(e.name())
	d.Holder = e.now.Spec.HolderIdentity
	d.Renewed = e.now.Spec.RenewTime
	d.Duration = time.Duration(e.now.Spec.LeaseDurationSeconds) * time.Second
	if !e.succeeded() {
		d.Did = ""
	} else if d.Did == audit.Deleted {
		d.Holder = ""
	}
}

// describeTarget fills in which object a write addressed, and whether the write had a precondition.
func (e *event) describeTarget(d *AuditEntry) {
	ref := e.ObjectRef
	if ref.Subresource != "" {
		d.Object += " (" + ref.Subresource + ")"
	} else if e.ResponseStatus.Code == http.StatusCreated { // a server-side apply or an update can create an object too
		d.Did = audit.Created
	}

	d.Resource, d.Name = ref.Resource, e.name()
	d.Checked = e.sent.Preconditions.ResourceVersion != "" || e.sent.Metadata.ResourceVersion != ""
	d.list = path.Join("/apis", ref.APIGroup, ref.APIVersion, ref.Resource)
	if ref.APIGroup == "" {
		d.list = path.Join("/api", ref.APIVersion, ref.Resource)
	}
}

// describeResult fills in the state of the object after a write.
func (e *event) describeResult(d *AuditEntry) {
	d.Partial = e.isPartial()
	stillExists := d.Did != audit.Deleted || e.now.isTerminating()
	if e.now.Metadata.UID != "" && !e.returnsOtherObject() && stillExists {
		describe(&d.Write, e.ResponseObject)
	}

	switch {
	case d.Did == audit.Deleted:
		d.fields = map[string]uint64{}
	case d.Terminating:
		d.releases = e.ObjectRef.Subresource == "" && d.Finalizers != "" && e.dropsFinalizers()
	case d.UID != "" && !d.Partial:
		d.fields = fieldHashes(e.ResponseObject)
	}
}

func (e *event) dropsFinalizers() bool {
	if e.Verb == "patch" {
		return removesFinalizers(e.RequestObject)
	}
	return e.Verb == "update" && e.sent.Metadata.Name != "" && len(e.sent.Metadata.Finalizers) == 0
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
