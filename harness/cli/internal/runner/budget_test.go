package runner

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestChildBorrowsOnlyFreeWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := NewBudget(1)
		read, write := io.Pipe()
		parent := newLender(budget, write)
		send := func(m childMessage) {
			if m.Borrow {
				parent.lend()
			} else {
				parent.takeBack()
			}
		}

		release, err := borrow(t.Context(), send, read)
		require.NoError(t, err)

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err = borrow(ctx, send, read)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		release()
		synctest.Wait()
		require.Empty(t, budget, "a grant that comes too late is returned")

		_, err = borrow(t.Context(), send, read)
		require.NoError(t, err)
		parent.close()
		require.Empty(t, budget, "a child that has ended keeps no worker")
	})
}
