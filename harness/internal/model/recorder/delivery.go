package recorder

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
	"github.com/stormwatch/stormwatch/internal/redact"
)

// UpdateDeliveryLog calls f with the manager's delivery log for a cluster, unless the record is finished. f must not keep the log.
func (r *Recorder) UpdateDeliveryLog(cluster string, f func(*delivery.Log)) {
	r.update(func(at time.Duration, rec *record.Record) {
		if rec.DeliveryLog(cluster) == nil {
			rec.Deliveries[cluster] = delivery.New()
			rec.Deliveries[cluster].HideInHistory(r.secrets)
		}
		rec.DeliveryLog(cluster).Advance(at, len(rec.Faults), rec.Disturbed() == delivery.Never)
		f(rec.DeliveryLog(cluster))
	})
}

// HideInHistory sets the secrets that are masked in the histories of all managers. Call it before any manager starts.
func (r *Recorder) HideInHistory(secrets redact.Secrets) {
	r.update(func(time.Duration, *record.Record) { r.secrets = secrets })
}

// Viewless records that the managers show no views, so they are judged by what etcd delivered to them.
func (r *Recorder) Viewless() {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Viewless = true })
}
