# The CSI snapshot controller, given VolumeSnapshots. Its identity in the lease is the host name, so each replica gets its own.
name: snapshot-controller
exec: |
  ./work {kubeconfig} /apis/snapshot.storage.k8s.io/v1/namespaces/default/volumesnapshots '
    apiVersion: snapshot.storage.k8s.io/v1
    kind: VolumeSnapshot
    metadata: {name: work-@}
    spec: {source: {volumeSnapshotContentName: missing}}' &
  exec unshare --map-root-user --uts sh -c 'hostname replica-{number} && exec "$@"' sh \
    ../../.build/kubernetes/snapshot-controller --kubeconfig {kubeconfig} --leader-election
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/snapshot-controller
