{{- if .Values.monitoring.enabled }}
{{- $name := include "concord.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  # This Service also lists the members that are not ready.
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}-peers}
  endpoints:
    - port: client
      scheme: https
      interval: 15s
      authorization:
        credentials: {name: {{ $name }}-metrics, key: token}
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca:
          secret: {name: {{ $name }}-metrics, key: ca.crt}
      relabelings:
        # The alerts expect one job for each cluster, whose name begins with concordd.
        - {action: replace, targetLabel: job, replacement: concordd-{{ .Release.Namespace }}-{{ $name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
