# patronictl remove, which deletes the keys of a Patroni cluster after two questions.
name: patronictl-remove
job: true
exec: printf 'demo\nYes I am aware\n' | patronictl -c {dir}/patroni.yml remove demo
env:
  ETCDCTL: ../../.build/programs/etcd/bin/etcdctl --endpoints {alpha}
files:
  patroni.yml: |
    etcd3:
      hosts: {alpha.hosts}
setup: $ETCDCTL put /service/demo/initialize 7001
check: |
  set -e
  keys=$($ETCDCTL get --keys-only --prefix /service/demo/)
  [ -z "$keys" ] || { echo "keys are left: $keys"; exit 1; }
