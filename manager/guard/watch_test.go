//go:build go1.25

package guard

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestCallbacksRunSeriallyInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c callbackQueue
		var got []int64
		block := make(chan struct{})
		call := func(change Change) {
			<-block
			got = append(got, change.Status.Revision)
		}
		ended := make(chan struct{})
		c.add(Change{Status: Snapshot{Revision: 1}})
		go func() {
			defer close(ended)
			c.run(call)
		}()
		synctest.Wait()
		c.add(Change{Status: Snapshot{Revision: 2}})
		c.run(call) // does not wait for the blocked call
		c.add(Change{Status: Snapshot{Revision: 3}})
		close(block)
		<-ended
		require.Equal(t, []int64{1, 2, 3}, got)
	})
}

func TestReturnedSnapshotIsImmutable(t *testing.T) {
	s := newScript(t)
	s.load(0, 10, map[string]int64{"a": 5, "b": 6})
	before := s.Snapshot()
	s.deliver(0, "a", 20, 11)
	s.deliver(0, "b", -1, 12)
	require.Equal(t, "5", before.Values["/k/a"].Value)
	require.Len(t, before.Values, 2)
	s.expect(12, map[string]string{"a": "20"})
}
