// Package tidb interprets TiDB's keys in a manager's views: the TiDB servers of several clusters, and the checkpoints of their log backup
// tasks. Begin reading at [Manager].
//
//	m, err := tidb.New(tidb.Config{Manager: manager.Config{Logger: log}})
//	defer m.Close()
//	err = m.Apply(ctx, []manager.Target{{Cluster: "alpha", Endpoints: []string{"pd-0.alpha:2379"}}})
//	backends, err := m.Topology()                                      // from all clusters, at once, by cluster/address
//	next, err := m.WaitCheckpointAdvance(ctx, "alpha", "nightly", ts)  // as BR's checkpoint advancer waits
//
// The package only reads these keys, which TiDB writes:
//
//	/topology/tidb/<address>/{info,ttl}                            a TiDB server; it needs both keys
//	/keyspaces/tidb/<keyspace>/topology/tidb/<address>/{info,ttl}  a keyspace server, if Config.Keyspaces is set
//	/tidb/br-stream/checkpoint/<task>/central_global               the global checkpoint of a log backup task
//
// If a value cannot be used, [View.Err] says so and the view keeps the previous value.
//
// Two more types serve TiProxy. A [ProxyInstance] makes the proxy's registration, and a [Querier] queries the Prometheus of each cluster:
//
//	registration, err := tidb.ProxyInstance{Address: "10.0.0.8:6000", Version: version}.Registration()
//	m, err := tidb.New(tidb.Config{Manager: manager.Config{Registration: registration}})
//	answer, err := tidb.Querier{Manager: m.Manager}.Query(ctx, "up", time.Now())  // from all clusters, with the label cluster
package tidb
