# A nightly backup of the cluster in concord.yaml. docker/backup.env.example describes the variables.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: concord-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: concord-backup
spec:
  schedule: 17 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A backup that hangs must not block the next night's.
      activeDeadlineSeconds: 21600
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 7400
            runAsGroup: 7400
            fsGroup: 7400
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: concord
              command: [concord-backup]
              env:
                - {name: CONCORD_ENDPOINTS, value: "https://concord:7400"}
                - {name: CONCORD_CA_FILE, value: /etc/concord/backup/ca.crt}
                - {name: CONCORD_TOKEN_FILE, value: /etc/concord/backup/token}
                - {name: CONCORD_BACKUP_KEEP, value: "14"}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /var/backups/concord}
                - {name: access, mountPath: /etc/concord/backup, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: concord-backups}
            - name: access
              secret: {secretName: concord-backup, defaultMode: 0440}
