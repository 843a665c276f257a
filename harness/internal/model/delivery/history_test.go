package delivery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stormwatch/stormwatch/internal/redact"
)

// client sends reads that are answered at once.
type client struct {
	*Log
	phase int
}

var okFromM1 = Outcome{Member: "m1", Result: "ok"}

func (c *client) begin(key string) *Request {
	return c.BeginRequest(Request{Method: "Range", Key: key, Keys: []Range{{Key: key}}, Phase: c.phase})
}

func (c *client) wait(d time.Duration) { c.Advance(c.now+d, 0, false) }

// poll reads a key n times, with a pause after each read.
func (c *client) poll(key string, n int, every time.Duration, o Outcome) {
	for range n {
		c.EndRequest(c.begin(key), o)
		c.wait(every)
	}
}

func (c *client) rows() (rows []string) {
	for _, r := range c.Copy().Requests {
		result := r.Result
		if r.Done == Never {
			result = "waits"
		} else if r.First != r.Result {
			result = r.First + " to " + result
		}
		rows = append(rows, fmt.Sprintf("%v %s %s %s ×%d", r.At, r.Key, strings.Join(r.Members, ","), result, r.Count))
	}
	return rows
}

func TestRequestsFoldIntoSeries(t *testing.T) {
	const s = time.Second
	noLeader := Outcome{Member: "m1", Result: "no leader", Failed: true}
	from := func(member string) Outcome { return Outcome{Member: member, Result: "ok"} }
	at := func(revision int) Outcome {
		return Outcome{Member: "m1", Result: "revision", Revision: int64(revision)}
	}
	for name, test := range map[string]struct {
		send func(c *client)
		want []string
	}{
		"a series ends at a change of outcome": {
			func(c *client) {
				for _, o := range []Outcome{okFromM1, noLeader, okFromM1, noLeader} {
					c.poll("/a", 1, s, o)
				}
			},
			[]string{"0s /a m1 ok ×1", "1s /a m1 no leader ×1", "2s /a m1 ok ×1", "3s /a m1 no leader ×1"},
		},
		"a slow success is another outcome": {
			func(c *client) {
				c.poll("/a", 2, s, okFromM1)
				slow := c.begin("/a")
				c.wait(s)
				c.EndRequest(slow, okFromM1)
			},
			[]string{"0s /a m1 ok ×2", "2s /a m1 ok ×1"},
		},
		"a flood with alternating outcomes takes two entries": {
			func(c *client) {
				for range 3000 {
					c.poll("/a", 1, ms, okFromM1)
					c.poll("/a", 1, ms, noLeader)
				}
			},
			[]string{"0s /a m1 ok ×3000", "1ms /a m1 no leader ×3000"},
		},
		"bursts share a series, until a pause that breaks their rhythm": {
			func(c *client) {
				for _, pause := range []time.Duration{3 * s, 3 * s, 20 * s, 0} {
					c.poll("/a", 20, 0, okFromM1)
					c.wait(pause)
				}
			},
			[]string{"0s /a m1 ok ×60", "26s /a m1 ok ×20"},
		},
		"a series ends at a change of member": {
			func(c *client) {
				c.poll("/a", 1, s, from("m1"))
				c.poll("/a", 20, s, from("m2"))
			},
			[]string{"0s /a m1 ok ×1", "1s /a m2 ok ×20"},
		},
		"members that are used in turns share a series": {
			func(c *client) {
				for i := range 30 {
					c.poll("/a", 1, s, from(fmt.Sprint("m", 3-i%3)))
				}
			},
			[]string{"0s /a m1,m2,m3 ok ×30"},
		},
		"one bad member among three has its own series": {
			func(c *client) {
				for range 10 {
					c.poll("/a", 1, s, noLeader)
					c.poll("/a", 1, s, from("m2"))
					c.poll("/a", 1, s, from("m3"))
				}
			},
			[]string{"0s /a m1 no leader ×10", "1s /a m2,m3 ok ×20"},
		},
		"a series ends when a fault begins or ends": {
			func(c *client) {
				for c.phase = range 2 {
					c.poll("/a", 3, s, okFromM1)
				}
			},
			[]string{"0s /a m1 ok ×3", "3s /a m1 ok ×3"},
		},
		"a series ends at a pause": {
			func(c *client) {
				c.poll("/a", 3, s, okFromM1)
				c.wait(7 * s)
				c.poll("/a", 3, s, okFromM1)
			},
			[]string{"0s /a m1 ok ×3", "10s /a m1 ok ×3"},
		},
		"a revision that stands still has its own series": {
			func(c *client) {
				for revision, n := range []int{0, 1, 2, 10, 1, 1} {
					c.poll("/a", n, s, at(revision))
				}
			},
			[]string{"0s /a m1 revision 1 to revision 3 ×6", "6s /a m1 revision 3 ×7", "13s /a m1 revision 4 to revision 5 ×2"},
		},
		"a handful of keys stay apart": {
			func(c *client) {
				for i := range 30 {
					c.poll([]string{"/a/1", "/a/2", "/b"}[i%3], 1, s, okFromM1)
				}
			},
			[]string{"0s /a/1 m1 ok ×10", "1s /a/2 m1 ok ×10", "2s /b m1 ok ×10"},
		},
		"many keys share a series, which leaves other keys alone": {
			func(c *client) {
				for i := range 3000 {
					c.poll(fmt.Sprintf("/session/é%d/data", i), 1, ms, okFromM1)
					if i%1000 == 500 {
						c.poll("/config", 1, 0, okFromM1)
					}
				}
			},
			[]string{"0s /session/* m1 ok ×3000", "501ms /config m1 ok ×3"},
		},
		"concurrent requests fold in any order, and while they wait": {
			func(c *client) {
				var all []*Request
				for range 3000 {
					all = append(all, c.begin("/a"))
				}
				for i := 2999; i >= 1000; i-- {
					c.EndRequest(all[i], okFromM1)
				}
			},
			[]string{"0s /a  waits ×1000", "0s /a m1 ok ×2000"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := &client{Log: New()}
			test.send(c)
			require.Equal(t, test.want, c.rows())
			require.Zero(t, c.RequestsFullAt)
		})
	}
}

func TestSeriesTouchesAllItsKeys(t *testing.T) {
	c := &client{Log: New()}
	for i := range 100 {
		c.poll(fmt.Sprint("/session/", i), 1, ms, okFromM1)
	}

	series := c.Copy().Requests[0]
	require.LessOrEqual(t, len(series.Keys), handful)
	require.True(t, series.HasCoveringRange)
	for i := range 100 {
		require.True(t, series.Touches(Range{Key: fmt.Sprint("/session/", i)}), i)
	}
	require.True(t, series.Touches(Range{"/", "0"}))
	require.False(t, series.Touches(Range{Key: "/config"}))
}

func TestSeriesSaysThatItLacksLeases(t *testing.T) {
	var series Request
	for id := range int64(handful + 1) {
		require.False(t, series.LacksLeases)
		series.AddSubjects(&Request{Leases: []int64{id}})
	}
	require.True(t, series.LacksLeases)
}

func TestFullHistoryStaysTrue(t *testing.T) {
	c := &client{Log: New()}
	early := c.begin("/early")
	for c.phase = range 2 * maxRequests {
		c.poll("/a", 1, time.Second, okFromM1)
	}
	c.EndRequest(early, okFromM1)

	require.Equal(t, maxRequests*time.Second, c.Copy().RequestsFullAt)
	require.Len(t, c.rows(), maxRequests+1)
	require.Equal(t, "0s /early m1 ok ×1", c.rows()[0])
}

func TestPendingRequestsAreLimited(t *testing.T) {
	c := &client{Log: New()}
	for range maxPending {
		require.NotNil(t, c.begin("/a"))
	}
	require.Nil(t, c.begin("/a"))
	require.Positive(t, c.RequestsFullAt)
}

func TestHistoryHasNoPartOfASecret(t *testing.T) {
	const secret = "s3cr3t/Zq81-xK4v"
	c := &client{Log: New()}
	c.HideSecrets(redact.SecretsOf("--token=" + secret))
	key := "/s/" + secret
	end := clientv3.GetPrefixRangeEnd(key)
	ranges := []Range{{key, end}, {"/a", end}, {"/a", key}}
	c.EndRequest(c.BeginRequest(Request{Key: key + "*", Keys: ranges}), Outcome{Result: "bad key " + key})
	for i := range 20 {
		c.poll(fmt.Sprint(key, i), 1, ms, okFromM1)
	}

	all := c.Copy().Requests
	require.NotContains(t, fmt.Sprintf("%#v", all), secret[:4])
	require.True(t, all[0].Touches(Range{Key: "/s/" + redact.Hidden + "/x"}))
}

func TestWaitingForALockIsNoTrouble(t *testing.T) {
	require.True(t, Request{Done: Never}.IsTroubled())
	require.False(t, Request{Blocks: true, Done: Never}.IsTroubled())
	require.False(t, Request{Blocks: true, Took: time.Minute}.IsTroubled())
	require.True(t, Request{Blocks: true, Failed: true}.IsTroubled())
}
