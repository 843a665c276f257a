package trials

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/stormwatch/stormwatch/harness/internal/client/program"
	"github.com/stormwatch/stormwatch/harness/internal/judge/rank"
	"github.com/stormwatch/stormwatch/harness/internal/model/request"
)

func TestLongStoryKeepsItsFaultAndHidesSecrets(t *testing.T) {
	put, _ := request.Of(&pb.PutRequest{Key: []byte("/secret")})

	var log jobLog
	for run := range 10 {
		log.beginRun(time.Duration(run) * time.Second)
		for i := range 100 {
			e := &event{request: put}
			e.Fault = run == 0 && i == 49
			log.add(e, true)
		}
		log.addExit(program.JobExit{Status: "exit status 1"})
	}

	story := log.story(Fault{Name: "RefuseRequest"}, strings.NewReplacer("secret", "hidden").Replace)
	require.Less(t, len(story), 60)
	require.Regexp(t, `(?s)\(38 more steps\).* 50  run 1 +Put /hidden +FAULT: refused.*\(7 more runs in 7s\).*1000  run 10`,
		rank.WithStory("", story))
}
