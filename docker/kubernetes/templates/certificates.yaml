{{- /* With the CSI driver, one Certificate remains, from whose secret the controller takes ca.crt. */}}
{{- $kinds := get (dict "controller" (list) "cert-manager" (list "server" "peer") "csi-driver" (list "trust")) .Values.tls.issuer }}
{{- range $kind := $kinds }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "concord.name" $ }}-{{ $kind }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  secretName: {{ include "concord.name" $ }}-{{ $kind }}-tls
  issuerRef: {{ include "concord.issuer" (list $ $kind) | fromYaml | toJson }}
  duration: {{ mul $.Values.tls.days 24 }}h
  usages: [digital signature, key encipherment, server auth{{ if eq $kind "peer" }}, client auth{{ end }}]
  dnsNames:
    {{- if eq $kind "trust" }}
    - trust.{{ include "concord.domain" $ }}
    {{- else }}
    {{- range until 7 }}
    - {{ include "concord.name" $ }}-{{ . }}.{{ include "concord.domain" $ }}
    {{- end }}
    {{- end }}
    {{- if eq $kind "server" }}
    {{- range include "concord.hosts" $ | splitList "," }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
{{- end }}
