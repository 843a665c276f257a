# A nightly game day: Chaos Mesh slows down each member's disk in turn, while attend monitors a service. See deploy/README.md.
# Fill in your own names, the image and --write. Both schedules are in UTC, unless you have given Chaos Mesh another time zone.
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
      - name: etcd-0
        templateType: IOChaos
        deadline: 5m
        ioChaos: {action: latency, delay: 10s, mode: all, selector: {pods: {staging: [etcd-0]}}, volumePath: /var/lib/etcd}
      - name: etcd-1
        templateType: IOChaos
        deadline: 5m
        ioChaos: {action: latency, delay: 10s, mode: all, selector: {pods: {staging: [etcd-1]}}, volumePath: /var/lib/etcd}
      - name: etcd-2
        templateType: IOChaos
        deadline: 5m
        ioChaos: {action: latency, delay: 10s, mode: all, selector: {pods: {staging: [etcd-2]}}, volumePath: /var/lib/etcd}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: did-we-notice, namespace: staging}
spec:
  schedule: "55 2 * * *"
  timeZone: Etc/UTC
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: stormwatch
              image: registry.example.com/stormwatch:TAG
              # attend also passes if Chaos Mesh has done nothing, so the last command requires that it has seen a fault on each member.
              # A stuck view shows only if something is written. Replace KEY=VALUE with a new key and a value that your service shows, and
              # that attract no traffic, such as a disabled instance. The value needs {n}, which counts up.
              command: [sh, -ec]
              args:
                - |
                  trap 'kill -TERM $!; wait $!; exit 3' TERM
                  stormwatch attend --endpoints http://etcd-0.etcd:2379,http://etcd-1.etcd:2379,http://etcd-2.etcd:2379 \
                    --watches /services/ --view http://my-service:8080/view --write 'KEY=VALUE' --for 30m --json day.jsonl &
                  wait $!
                  grep -q '"rule":"each member"' day.jsonl || { echo "not tested: some member had no fault"; exit 3; }
