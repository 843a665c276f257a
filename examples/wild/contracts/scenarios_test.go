package contracts

import (
	"os"
	"testing"

	"github.com/zeromicro/go-zero/core/logx"

	"github.com/stormwatch/stormwatch/harness"
	"github.com/stormwatch/stormwatch/harness/cli"
	"github.com/stormwatch/stormwatch/harness/etcdtest/contract"
	"github.com/stormwatch/stormwatch/scenarios"
)

func catalogue() cli.Catalogue {
	endpointsOnly := func(c harness.Candidate) harness.Candidate {
		c.NoCredentials = true
		return c
	}
	return cli.Catalogue{Scenarios: scenarios.All(), Candidates: []harness.Candidate{
		contract.NewCache("naming", namingEntry, namingEndpoints),
		endpointsOnly(contract.NewCache("dskit", ringEntry, dskitWatchKey)),
		endpointsOnly(contract.NewCache("go-kit-instancer", plainEntry, goKitInstancer)),
		endpointsOnly(contract.NewCache("go-zero-subscriber", plainEntry, goZeroSubscriber)),
		endpointsOnly(contract.NewRegistration("go-kit-register", goKitRegister)),
		endpointsOnly(contract.NewRegistration("go-zero-publisher", goZeroPublisher)),
	}}
}

// Each scenario runs in a child process of the test binary, since go-zero has global state.
func TestMain(m *testing.M) {
	logx.Disable()
	if os.Getenv("AS_CLI") != "" {
		cli.Main(catalogue())
	}
	cli.Child(catalogue())
	os.Exit(m.Run())
}
