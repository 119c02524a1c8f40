{{- if .Values.restore.backup }}
{{- $name := include "concord.name" . }}
# Writes a backup to the first member's volume. The controller sets the count of replicas, which is 0 unless it has
# found all volumes empty. Unlike a Job, this needs no right to create pods, and can be applied again with changes.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-restore
  namespace: {{ quote .Release.Namespace }}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}-restore}
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}-restore}
    spec:
      {{- include "concord.placement" . | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: restore
          {{- include "concord.container" . | nindent 10 }}
          command:
            - bash
            - -euc
            - |
              until grep -qsx restoring /etc/concord/cluster/id; do sleep 1; done
              cd /var/lib/concord
              # The file names the backup until a member starts on it. Until then, another may take its place.
              if [ ! -e data/member ] || { [ -e unserved ] && ! grep -qxF {{ .Values.restore.backup }} unserved; }; then
                  rm -rf restoring data
                  echo {{ .Values.restore.backup }} >unserved
                  concordd restore --take-over --from /var/backups/concord/{{ .Values.restore.backup }} --data restoring \
                      --name {{ $name }}-0 --advertise-peer {{ $name }}-0.{{ include "concord.domain" . }}:7401
                      {{- with .Values.restore.leaseWait }} --lease-wait {{ . }}{{ end }}
                  mv -T restoring data
              fi
              sync .
              touch /run/concord/done
              exec sleep infinity
          readinessProbe:
            exec: {command: [test, -e, /run/concord/done]}
            periodSeconds: 2
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/concord}
            - {name: backups, mountPath: /var/backups/concord, readOnly: true}
            - {name: cluster, mountPath: /etc/concord/cluster, readOnly: true}
            - {name: work, mountPath: /run/concord}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $name }}-0}
        - name: backups
          persistentVolumeClaim: {claimName: {{ include "concord.backupClaim" . }}}
        - name: cluster
          secret: {secretName: {{ $name }}-cluster, defaultMode: 288, items: [{key: id, path: id}]}
        - name: work
          emptyDir: {}
{{- end }}
