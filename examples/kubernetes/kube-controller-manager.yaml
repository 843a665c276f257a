# Kubernetes' own controllers, given Jobs.
name: kube-controller-manager
exec: |
  ./work {kubeconfig} /apis/batch/v1/namespaces/kube-system/jobs '
    metadata: {name: job-@}
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: work, image: work}]}}}' &
  exec ../../.build/kubernetes/kube-controller-manager --kubeconfig {kubeconfig} --secure-port 0
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
owns: leader=lease:kube-system/kube-controller-manager
