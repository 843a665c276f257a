# Debian's python3-etcd3: a lock that is refreshed.
name: python3-etcd3-lock
exec: ./python3-etcd3-lock.py {alpha}
one-endpoint: true
works: ^working
