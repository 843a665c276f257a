# A SeaweedFS master and a filer with the etcd store, asked for a file that is small enough to be kept in etcd.
name: seaweedfs
exec: >-
  ../../.build/programs/seaweedfs/bin/weed server -dir={dir} -ip=127.0.0.1 -ip.bind=127.0.0.1 -volume=false
  -master.port={port3} -master.port.grpc={port4} -master.peers=none -master.telemetry=false
  -filer -filer.port={port} -filer.port.grpc={port2} -filer.localSocket={dir}/filer.sock
env:
  WEED_LEVELDB2_ENABLED: false
  WEED_ETCD_ENABLED: true
  WEED_ETCD_SERVERS: '{alpha.hosts}'
probe: curl -sf 127.0.0.1:{port}/shop/motd
keys: ../../.build/programs/seaweedfs/keys.json
