# The controller of Agent Sandbox, given Sandboxes.
name: agent-sandbox
exec: |
  ./work {kubeconfig} /apis/agents.x-k8s.io/v1beta1/namespaces/default/sandboxes '
    apiVersion: agents.x-k8s.io/v1beta1
    kind: Sandbox
    metadata: {name: work-@}
    spec: {podTemplate: {spec: {containers: [{name: work, image: work}]}}}' &
  exec ../../.build/kubernetes/agent-sandbox --leader-election-namespace default --metrics-bind-address 0 --health-probe-bind-address 0
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/agent-sandbox
