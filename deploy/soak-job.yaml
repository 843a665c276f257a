# A soak in four shards on a Kubernetes cluster, each night. Set image and CLIENT: see deploy/README.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: stormwatch-soak
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: stormwatch-soak
spec:
  schedule: "17 1 * * *"
  timeZone: Etc/UTC
  failedJobsHistoryLimit: 7
  jobTemplate:
    spec:
      # A night that hangs fails before the next one begins.
      activeDeadlineSeconds: 82800
      completionMode: Indexed
      completions: 4
      parallelism: 4
      # A pod that dies is restarted and resumes. An eviction uses up no retry. Status 1 is a verdict, which a retry would only repeat.
      backoffLimitPerIndex: 3
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions: [{type: DisruptionTarget, status: "True"}]
          - action: FailIndex
            onExitCodes: {operator: In, values: [1]}
      template:
        spec:
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            # This is enough for a CSI driver with fsGroupPolicy: File. Other shared volumes need more:
            # - NFS: set runAsUser and runAsGroup to the owner, or chown the export.
            # - SMB, Azure Files: set mountOptions: [uid=1000, gid=1000] in the StorageClass.
            # - Amazon EFS: use an access point with user 1000.
            fsGroup: 1000
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: soak
              image: registry.example.com/stormwatch:latest
              # Kubernetes ends the Job's name with a number based on the scheduled time. The night's seeds start with that number, and the
              # log shows them. The pod exits with the status of its own shard. merge only adds to the log what all shards have
              # written so far.
              command: [sh, -exc]
              args:
                - |
                  if ! mkdir -p "$RESULTS/$JOB"; then
                    echo "user $(id -u) cannot write to the volume, which belongs to $(stat -c 'user %u and group %g, with mode %a' "$RESULTS"): see deploy/README.md"
                    exit 1
                  fi
                  find "$RESULTS" -maxdepth 1 -name 'stormwatch-soak-*' -mtime +14 -exec rm -rf {} + || true
                  night=${JOB##*-}
                  status=0
                  # Kubernetes sends SIGTERM only to this shell.
                  trap 'kill -TERM $!; wait $!; exit $?' TERM
                  stormwatch soak $CLIENT --for 4h --workers 2 --seeds "${night}000000-${night}999999" --shard "$JOB_COMPLETION_INDEX/4" --out "$RESULTS/$JOB/shard-$JOB_COMPLETION_INDEX" --resume --known /known-failures.txt --unjudged 1% &
                  wait $! || status=$?
                  trap - TERM
                  stormwatch merge "$RESULTS/$JOB"/shard-* --known /known-failures.txt --unjudged 1% || true
                  exit $status
              env:
                # The flags that choose the client. As it stands, this soaks Stormwatch's own manager, and none of your code.
                - name: CLIENT
                  value: --manager reference
                - name: RESULTS
                  value: /results
                - name: JOB
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.labels['batch.kubernetes.io/job-name']
              # For two workers: each has a processor, and half a GiB of memory. A run that gets out of hand may take 4 GiB.
              resources:
                requests: {cpu: "2", memory: 1Gi}
                limits: {memory: 5Gi}
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - {name: results, mountPath: /results}
          volumes:
            - name: results
              persistentVolumeClaim:
                claimName: stormwatch-soak
