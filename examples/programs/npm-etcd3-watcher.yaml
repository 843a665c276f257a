# npm's etcd3: a watcher of one key.
name: npm-etcd3-watcher
exec: node npm-etcd3-watcher.cjs {alpha}
env: {NODE_PATH: ../../.build/programs/node_modules}
write: /app/limit={n}
