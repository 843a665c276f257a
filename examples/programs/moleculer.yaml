# npm's moleculer: a node that registers itself with the etcd3 discoverer.
name: moleculer
exec: ../../.build/programs/node_modules/.bin/moleculer-runner
env:
  TRANSPORTER: Fake
  MOL_REGISTRY__DISCOVERER: etcd3://{alpha}
one-endpoint: true
