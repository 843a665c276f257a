# Debian's python3-etcd3: a watch of one key.
name: python3-etcd3-watch
exec: ./python3-etcd3-watch.py {alpha}
one-endpoint: true
write: /app/limit={n}
