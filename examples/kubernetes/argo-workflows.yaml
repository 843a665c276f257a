# Argo's workflow controller, given Workflows. It does not start without its ConfigMap.
# It renews every 5 s and retries for 10 s, so it works until its lease of 15 s expires. LEADER_ELECTION_RETRY_PERIOD=2s would leave a margin.
name: argo-workflows
exec: |
  ./api {kubeconfig} /api/v1/namespaces/argo/configmaps --output /dev/null --data-binary '
    metadata: {name: workflow-controller-configmap}
    data: {metricsConfig: "{enabled: false}"}'
  ./work {kubeconfig} /apis/argoproj.io/v1alpha1/namespaces/argo/workflows '
    apiVersion: argoproj.io/v1alpha1
    kind: Workflow
    metadata: {name: work-@}
    spec: {entrypoint: main, templates: [{name: main, container: {image: work}}]}' &
  exec ../../.build/kubernetes/workflow-controller --kubeconfig {kubeconfig} --namespace argo
env:
  LEADER_ELECTION_IDENTITY: workflow-controller-{number}
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/argo-workflows
