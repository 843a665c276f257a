# etcdctl lock, which runs a command while it holds a lock.
name: etcdctl-lock
exec: ../../.build/programs/etcd/bin/etcdctl --endpoints {alpha} lock job -- sh -c 'while echo working; do sleep 0.2; done'
works: ^working
