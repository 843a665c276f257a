# A nightly game day: Chaos Mesh slows down each member's disk in turn, while attend monitors a service. See docs/reference/game-days.md.
# Add the templates for the other members, and fill in your own names and image.
apiVersion: chaos-mesh.org/v1alpha1
kind: Schedule
metadata: {name: etcd-disks, namespace: staging}
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  historyLimit: 3
  type: Workflow
  workflow:
    entry: each-member
    templates:
      - {name: each-member, templateType: Serial, children: [etcd-0, pause, etcd-1, pause, etcd-2]}
      - {name: pause, templateType: Suspend, deadline: 1m}
      - name: etcd-0    # the same for etcd-1 and etcd-2
        templateType: IOChaos
        deadline: 5m
        ioChaos: {action: latency, delay: 10s, mode: all, selector: {pods: {staging: [etcd-0]}}, volumePath: /var/lib/etcd}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: did-we-notice, namespace: staging}
spec:
  schedule: "55 2 * * *"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: stormwatch
              image: registry.example.com/stormwatch:TAG
              args: [attend, --endpoints, "http://etcd-0.etcd:2379,http://etcd-1.etcd:2379,http://etcd-2.etcd:2379", --watches, /services/,
                     --view, "http://my-service:8080/view", --for, 30m]
