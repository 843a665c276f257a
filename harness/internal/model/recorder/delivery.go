package recorder

import (
	"time"

	"github.com/stormwatch/stormwatch/harness/internal/model/delivery"
	"github.com/stormwatch/stormwatch/harness/record"
)

// UpdateDeliveryLog calls f with the manager's delivery log for a cluster, unless the record is finished. f must not keep the log.
func (r *Recorder) UpdateDeliveryLog(cluster string, f func(*delivery.Log)) {
	r.update(func(at time.Duration, rec *record.Record) {
		if rec.DeliveryLog(cluster) == nil {
			rec.Deliveries[cluster] = delivery.New()
		}
		rec.DeliveryLog(cluster).Advance(at, len(rec.Faults), rec.Disturbed() == delivery.Never)
		f(rec.DeliveryLog(cluster))
	})
}

// Viewless records that the managers show no views, so they are judged by what etcd delivered to them.
func (r *Recorder) Viewless() {
	r.update(func(_ time.Duration, rec *record.Record) { rec.Viewless = true })
}
