# KubeRay's operator, given RayClusters.
name: kuberay
exec: |
  ./work {kubeconfig} /apis/ray.io/v1/namespaces/ray-system/rayclusters '
    apiVersion: ray.io/v1
    kind: RayCluster
    metadata: {name: ray-@}
    spec: {headGroupSpec: {rayStartParams: {}, template: {spec: {containers: [{name: ray-head, image: ray}]}}}}' &
  exec ../../.build/kubernetes/ray-operator --leader-election-namespace ray-system --metrics-addr 0 --health-probe-bind-address 0
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/kuberay
