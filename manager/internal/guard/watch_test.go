package guard

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestCallbacksRunSeriallyInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScript(t)
		var got []int64
		block := make(chan struct{})
		s.onChange = func(change Change) {
			<-block
			got = append(got, change.Status.Revision)
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			s.load(0, 1, nil)
		}()
		synctest.Wait()
		// The callback for revision 1 is still blocked. The next two updates must be queued, and must not wait for that callback.
		s.load(1, 2, nil)
		s.load(1, 3, nil)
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
