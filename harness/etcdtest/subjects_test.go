package etcdtest_test

import (
	"context"
	"strconv"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/stormwatch/stormwatch/manager"
)

// This file has the sample caches and counters that the tests of this package use as their code under test.

// Cache mirrors the keys of a cluster.
type Cache struct{ values sync.Map }

func (c *Cache) Get(key string) string {
	value, _ := c.values.Load(key)
	text, _ := value.(string)
	return text
}

func (c *Cache) All() map[string]string {
	values := map[string]string{}
	for key, value := range c.values.Range {
		values[key.(string)] = value.(string)
	}
	return values
}

// OpenCache follows a cluster with the reference manager until ctx ends.
func OpenCache(ctx context.Context, endpoints []string) *Cache {
	c := new(Cache)
	update := func(_ string, v manager.View) {
		s := v.Prefixes["/"]
		for key := range c.All() {
			if _, ok := s.Values[key]; !ok {
				c.values.Delete(key)
			}
		}
		for key, value := range s.Values {
			c.values.Store(key, value.Value)
		}
	}

	m := must(manager.New(manager.Config{Prefixes: []string{"/"}, OnChange: update}))
	context.AfterFunc(ctx, func() { _ = m.Close() })
	if err := m.Apply(ctx, []manager.Target{{Cluster: "main", Endpoints: endpoints}}); err != nil {
		panic(err)
	}
	return c
}

// openPlainCache follows a cluster with a plain watch until ctx ends. It never closes its client.
func openPlainCache(ctx context.Context, endpoints []string) *Cache {
	c := new(Cache)
	client := must(clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()}))
	go func() {
		for response := range client.Watch(ctx, "/", clientv3.WithPrefix()) {
			for _, e := range response.Events {
				c.values.Store(string(e.Kv.Key), string(e.Kv.Value))
			}
		}
	}()
	return c
}

// Add adds one to the counter.
func Add(ctx context.Context, client *clientv3.Client) error {
	for {
		count, revision, err := readCounter(ctx, client)
		if err != nil {
			return err
		}
		unchanged := clientv3.Compare(clientv3.ModRevision("/counter"), "=", revision)
		response, err := client.Txn(ctx).If(unchanged).Then(clientv3.OpPut("/counter", strconv.Itoa(count+1))).Commit()
		if err != nil || response.Succeeded {
			return err
		}
	}
}

// addBlindly adds one to the counter with a plain read and write, so two concurrent calls can lose an update.
func addBlindly(ctx context.Context, client *clientv3.Client) error {
	count, _, err := readCounter(ctx, client)
	if err != nil {
		return err
	}
	_, err = client.Put(ctx, "/counter", strconv.Itoa(count+1))
	return err
}

func readCounter(ctx context.Context, client *clientv3.Client) (count int, revision int64, err error) {
	response, err := client.Get(ctx, "/counter")
	if err != nil || len(response.Kvs) == 0 {
		return 0, 0, err
	}
	count, err = strconv.Atoi(string(response.Kvs[0].Value))
	return count, response.Kvs[0].ModRevision, err
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
