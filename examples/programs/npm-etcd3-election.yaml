# npm's etcd3: an election.
name: npm-etcd3-election
exec: node npm-etcd3-election.cjs {alpha}
env: {NODE_PATH: ../../.build/programs/node_modules}
works: ^working
