{{- $name := include "concord.name" . }}
{{- if .Values.backup.enabled }}
{{- if not .Values.backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backups
  namespace: {{ quote .Release.Namespace }}
  # The backups outlast the release.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.class }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.backup.size }}}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  namespace: {{ quote .Release.Namespace }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A backup that hangs must not block the next night's.
      activeDeadlineSeconds: 21600
      template:
        spec:
          {{- include "concord.placement" . | nindent 10 }}
          restartPolicy: Never
          automountServiceAccountToken: false
          containers:
            - name: backup
              {{- include "concord.container" . | nindent 14 }}
              # The log names the files, for restore.backup.
              command: [bash, -ec, "concord-backup; ls /var/backups/concord"]
              env:
                - {name: CONCORD_ENDPOINTS, value: "https://{{ $name }}:7400"}
                - {name: CONCORD_CA_FILE, value: /etc/concord/backup/ca.crt}
                - {name: CONCORD_TOKEN_FILE, value: /etc/concord/backup/token}
                - {name: CONCORD_BACKUP_KEEP, value: "{{ int .Values.backup.keep }}"}
                - {name: CONCORD_BACKUP_EVERY, value: {{ quote .Values.backup.every }}}
              resources: {{ toJson .Values.backup.resources }}
              volumeMounts:
                - {name: backups, mountPath: /var/backups/concord}
                - {name: access, mountPath: /etc/concord/backup, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ include "concord.backupClaim" . }}}
            - name: access
              secret: {secretName: {{ $name }}-backup, defaultMode: 288}
{{- end }}
