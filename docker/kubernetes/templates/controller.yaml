{{- $name := include "concord.name" . }}
{{- $pods := list }}
{{- $claims := list }}
{{- range until 7 }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- $claims = append $claims (printf "data-%s-%d" $name .) }}
{{- end }}
{{- $trust := get (dict "cert-manager" "server" "csi-driver" "trust") .Values.tls.issuer }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-controller
  namespace: {{ quote .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-controller
  namespace: {{ quote .Release.Namespace }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      {{- range list "cluster" "tls" "authority" "admin" "backup" "agent" "metrics" }}
      - {{ $name }}-{{ . }}
      {{- end }}
    verbs: [get, create, patch]
  {{- with $trust }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-{{ . }}-tls], verbs: [get]}
  {{- end }}
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: {{ toJson $claims }}, verbs: [delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: [{{ first $claims }}], verbs: [create, patch]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}], verbs: [patch]}
  - {apiGroups: [apps], resources: [deployments], resourceNames: [{{ $name }}-restore], verbs: [get]}
  - {apiGroups: [apps], resources: [deployments/scale], resourceNames: [{{ $name }}-restore], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-controller
  namespace: {{ quote .Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-controller}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-controller, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-controller
  namespace: {{ quote .Release.Namespace }}
spec:
  replicas: 1
  # Two controllers with different values would undo each other's steps.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}-controller}
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}-controller}
    spec:
      {{- include "concord.placement" . | nindent 6 }}
      serviceAccountName: {{ $name }}-controller
      terminationGracePeriodSeconds: 5
      containers:
        - name: controller
          {{- include "concord.container" . | nindent 10 }}
          command:
            - concord
            - kubernetes
            - control
            - --release={{ $name }}
            - --namespace={{ .Release.Namespace }}
            - --replicas={{ .Values.replicas }}
            {{- if $trust }}
            - --trust-secret={{ $name }}-{{ $trust }}-tls
            {{- else }}
            - --host={{ include "concord.hosts" . }}
            - --days={{ int .Values.tls.days }}
            - --generation={{ int .Values.tls.generation }}
            {{- end }}
            {{- range $purpose, $part := dict "agent" .Values.agents "backup" .Values.backup "metrics" .Values.monitoring }}
            {{- if $part.enabled }}
            - --token-for={{ $purpose }}
            {{- end }}
            {{- end }}
            {{- range $protocol, $served := include "concord.served" . | fromYaml }}
            {{- if and $.Values.serve.anonymous (not $served.tls) }}
            - --open={{ $protocol }}
            {{- end }}
            {{- end }}
            {{- with .Values.restore.backup }}
            - --restore={{ . }}
            {{- end }}
          # With these, 'kubectl exec' runs concord as the admin.
          env:
            - {name: CONCORD_ENDPOINTS, value: "https://{{ $name }}.{{ .Release.Namespace }}.svc:7400"}
            - {name: CONCORD_CA_FILE, value: /run/concord/ca.crt}
            - {name: CONCORD_TOKEN_FILE, value: /run/concord/admin.token}
          readinessProbe:
            exec: {command: [test, -e, /run/concord/admin.token]}
            periodSeconds: 5
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: work, mountPath: /run/concord}
      volumes:
        - name: work
          emptyDir: {medium: Memory, sizeLimit: 8Mi}
