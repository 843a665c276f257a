package cluster

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/harness/record"
)

// WriteSlowly is Ledger.Write of one key, except that the response arrives only after the duration answer.
func WriteSlowly(ctx context.Context, l *Ledger, s record.Subject, value string, answer time.Duration, key string) error {
	begun := l.Elapsed()
	revision, err := l.commit(ctx, nil, []clientv3.Op{clientv3.OpPut(key, value)}, l.isRising(s), l.record)
	if err != nil {
		return err
	}
	select {
	case <-time.After(answer):
	case <-ctx.Done():
		return ctx.Err()
	}
	commits := l.commits(begun, record.Change{Subject: s, Value: value})
	commits[0].Revision = revision
	l.cluster.run.Recorder.Commit(commits...)
	return nil
}
