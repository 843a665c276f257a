package failover

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/serviceconfig"
)

const (
	defaultInterval = time.Second
	minInterval     = 100 * time.Millisecond
	maxInterval     = time.Hour
)

func init() { balancer.Register(policy{}) }

// policy is the load balancing policy that Protect selects.
type policy struct{}

// Name returns the package's import path, so that a copy of the package has a name of its own.
func (policy) Name() string { return strings.ToLower(reflect.TypeFor[policy]().PkgPath()) }

func (policy) Build(cc balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	return newPool(cc, options.DialCreds)
}

// ParseConfig checks the arguments of Protect. clientv3.New returns its error.
func (policy) ParseConfig(text json.RawMessage) (serviceconfig.LoadBalancingConfig, error) {
	var c policyConfig
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, err
	}

	if len(c.Intervals) > 1 {
		return nil, fmt.Errorf("failover.Protect: got %d intervals, want at most one", len(c.Intervals))
	}
	if c.interval() < minInterval || c.interval() > maxInterval {
		return nil, fmt.Errorf("failover.Protect: got the interval %v, want one from %v to %v", c.interval(), minInterval, maxInterval)
	}
	return c, nil
}

// policyConfig takes the optional arguments of Protect through gRPC's service config to a pool.
type policyConfig struct {
	serviceconfig.LoadBalancingConfig `json:"-"`

	Intervals []time.Duration
}

func (c policyConfig) interval() time.Duration {
	if len(c.Intervals) == 0 || c.Intervals[0] == 0 {
		return defaultInterval
	}
	return c.Intervals[0]
}

func (c policyConfig) serviceConfig() string {
	text, _ := json.Marshal(c) // marshaling durations cannot fail
	return fmt.Sprintf(`{"loadBalancingConfig": [{%q: %s}]}`, policy{}.Name(), text)
}
