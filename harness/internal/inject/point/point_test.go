package point

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/failpoint"
	"github.com/stretchr/testify/require"
)

func TestPathsAreClusterMemberPoint(t *testing.T) {
	b := NewBoard(poll, nil)
	defer b.Close()
	for want, got := range map[Path]Path{
		"stormwatch/alpha/m1/wal-save":     b.Path("alpha", "m1", WALSave),
		"stormwatch/alpha/m1/peer-send/m2": b.Path("alpha", "m1", PeerSend("m2")),
		"stormwatch/beta/m3/peer-recv/m1":  b.Path("beta", "m3", PeerRecv("m1")),
	} {
		if got != want {
			t.Errorf("the path is %s, want %s", got, want)
		}
	}
}

func TestParseTerms(t *testing.T) {
	drop, hang, pass := Decision{Kind: Drop}, Decision{Kind: Hang}, Decision{}
	late := func(ms, jitter time.Duration) Decision {
		return Decision{Kind: Delay, Delay: ms * time.Millisecond, Jitter: jitter * time.Millisecond}
	}
	for terms, want := range map[string][]Decision{
		`return(true)`:       {drop},
		`return(false)`:      {pass},
		`off`:                {pass},
		`return("drop")`:     {drop},
		`return("hang")`:     {hang},
		`return("refuse")`:   {{Kind: Refuse}},
		`return("reset")`:    {{Kind: Reset}},
		`return("fail")`:     {{Kind: Fail}},
		`return(250)`:        {late(250, 0)},
		`return(0)`:          {late(0, 0)},
		`return("1.5s")`:     {late(1500, 0)},
		`return("20ms+5ms")`: {late(20, 5)},
		`30%return("drop")`:  {drop, pass},
		`return(TRUE)`:       {drop},
		`2*return("drop")->0.5%3*return(5)->return("hang")`: {drop, late(5, 0), hang},
		`return("20ms+")`:     nil,
		`return("+20ms")`:     nil,
		`return("20ms+-5ms")`: nil,
		`return(-1)`:          nil,
		`return("-1s")`:       nil,
		`return("Drop")`:      nil,
		`return("delay")`:     nil,
		`return("")`:          nil,
		`return()`:            nil,
		`return(2.5)`:         nil,
		`return`:              nil,
		`2%return("drop"`:     nil,
		``:                    nil,
		// parseTerms must reject the following terms, because package failpoint would misread them or panic.
		`return(drop)`:                     nil,
		`2*return(reset)`:                  nil,
		`return(250ms)`:                    nil,
		`return(0250)`:                     nil,
		`99999999999999999999*return(250)`: nil,
		`return("1ms+2562047h47m16.8s")`:   nil,
	} {
		got, err := parseTerms(terms)
		require.Equal(t, want, got, terms)
		require.Equal(t, want == nil, err != nil, terms)
	}
}

func TestDecisionTermsRoundTrip(t *testing.T) {
	name := "stormwatch/" + t.Name()
	for _, d := range []Decision{
		{Kind: Drop},
		{Kind: Hang},
		{Kind: Refuse},
		{Kind: Reset},
		{Kind: Fail},
		{Kind: Delay, Delay: 1500 * time.Millisecond},
		{Kind: Delay},
		{Kind: Delay, Delay: time.Second, Jitter: time.Millisecond},
	} {
		if err := failpoint.Enable(name, d.Terms()); err != nil {
			t.Fatal(err)
		}
		value, err := failpoint.Eval(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseDecision(fmt.Sprint(value)); got != d || err != nil {
			t.Errorf("%s means %+v, %v; want %+v", d.Terms(), got, err, d)
		}
		if err := failpoint.Disable(name); err != nil {
			t.Fatal(err)
		}
	}
}

func TestKindNamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for k := Pass; k <= Fail; k++ {
		if k.String() == "" || seen[k.String()] {
			t.Errorf("kind %d has no word of its own: %q", k, k)
		}
		seen[k.String()] = true
	}
}

func TestPerManagerClientPoints(t *testing.T) {
	for name, want := range map[Name]struct {
		of      Name
		manager int
	}{
		ClientRead.Of(1):     {ClientRead, 1},
		ClientWrite.Of(4):    {ClientWrite, 4},
		ClientAccept:         {ClientAccept, 0},
		"client-read/5":      {"client-read/5", 0}, // only managers 1 to 4 have their own failpoints
		"client-read/0":      {"client-read/0", 0},
		"client-read/01":     {"client-read/01", 0},
		"client-read/":       {"client-read/", 0},
		"client-read/m1":     {"client-read/m1", 0},
		"wal-save/1":         {"wal-save/1", 0},
		PeerSend("1"):        {PeerSend("1"), 0},
		LeaseKeepAlive.Of(1): {LeaseKeepAlive.Of(1), 0},
	} {
		of, manager := name.Manager()
		require.Equal(t, want.of, of, name)
		require.Equal(t, want.manager, manager, name)
	}
	require.Equal(t, ClientRead.Kinds(), ClientRead.Of(2).Kinds())
	require.Empty(t, Name("client-read/5").Kinds())
	require.Empty(t, WALSave.Of(1).Kinds())
	require.Equal(t, WatchEvent.Kinds(), WatchEvent.OfKey("/any/key").Kinds())
	require.Contains(t, memberPoints(nil), ClientWrite.Of(Managers))
}
