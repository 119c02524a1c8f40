{{/* Begins the name of every object. As a part of another chart, it must not select that chart's pods. */}}
{{- define "concord.name" -}}
{{- $name := ternary (printf "%s-concord" .Release.Name) .Release.Name (contains "/charts/" .Template.BasePath) }}
{{- $isWord := has $name (list "y" "n" "yes" "no" "on" "off" "true" "false" "null") }}
{{- if or $isWord (not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name)) }}
{{- fail "the release's name must begin with a letter, have at most 40 letters, digits and hyphens, and be no keyword of YAML" }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "concord.image" -}}
{{ required "name the image, as in --set image=registry.example/concord:0.6.0" .Values.image | quote }}
{{- end }}

{{/* What all pods have. It meets the restricted security profile. */}}
{{- define "concord.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 7400
  runAsGroup: 7400
  fsGroup: 7400
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{/* Where all pods but the agents run. */}}
{{- define "concord.placement" -}}
{{ include "concord.pod" . }}
{{- range $key := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "concord.container" -}}
image: {{ include "concord.image" . }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The values under `serve`, as a map from each protocol to its Service's name, its port and whether it has TLS. */}}
{{- define "concord.served" -}}
{{- range $protocol := list "etcd" "zookeeper" }}
{{- with get $.Values.serve $protocol }}
{{- $address := splitList ":" (last (splitList "//" .)) }}
{{ $protocol }}:
  name: {{ first $address | quote }}
  port: {{ last $address }}
  tls: {{ or (hasPrefix "https://" .) (hasPrefix "tls://" .) }}
{{- end }}
{{- end }}
{{- end }}

{{/* The names that every member's certificate has, separated by commas. */}}
{{- define "concord.hosts" -}}
{{- $services := list (include "concord.name" .) }}
{{- range include "concord.served" . | fromYaml }}{{ $services = append $services .name }}{{ end }}
{{- $hosts := list "localhost" }}
{{- range $services }}
{{- $short := printf "%s.%s" . $.Release.Namespace }}
{{- $hosts = concat $hosts (list . $short (printf "%s.svc" $short) (printf "%s.svc.%s" $short $.Values.clusterDomain)) }}
{{- end }}
{{- concat $hosts .Values.tls.extraHosts | uniq | join "," }}
{{- end }}

{{- define "concord.domain" -}}
{{ include "concord.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "concord.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "concord.name" .)) }}
{{- end }}

{{/* The issuer of the port "server" or "peer", given as (list $ PORT). */}}
{{- define "concord.issuer" -}}
{{- $tls := (first .).Values.tls }}
{{- $issuer := ternary ($tls.peerIssuerRef | default $tls.issuerRef) $tls.issuerRef (eq (last .) "peer") }}
name: {{ required "tls.issuerRef needs a name" $issuer.name | quote }}
kind: {{ $issuer.kind | default "Issuer" }}
group: {{ $issuer.group | default "cert-manager.io" }}
{{- end }}
