{{- $name := include "concord.name" . }}
{{- $domain := include "concord.domain" . }}
{{- $served := include "concord.served" . | fromYaml }}
{{- $isOwn := eq .Values.tls.issuer "controller" }}

{{- define "concord.memberEnvironment" -}}
- name: CONCORD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- {name: CONCORD_RELEASE, value: {{ (include "concord.name" .) | quote }}}
- {name: CONCORD_NAMESPACE, value: {{ .Release.Namespace | quote }}}
# The root of a volume may contain lost+found.
- {name: CONCORD_DATA, value: /var/lib/concord/data}
- {name: CONCORD_CA_FILE, value: /etc/concord/{{ ternary "tls" "server" (eq .Values.tls.issuer "controller") }}/ca.crt}
{{- end }}

{{- define "concord.memberMounts" -}}
- {name: data, mountPath: /var/lib/concord}
- {name: tls, mountPath: /etc/concord/tls, readOnly: true}
- {name: cluster, mountPath: /etc/concord/cluster, readOnly: true}
{{- if ne .Values.tls.issuer "controller" }}
- {name: server, mountPath: /etc/concord/server, readOnly: true}
- {name: peer, mountPath: /etc/concord/peer, readOnly: true}
{{- end }}
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
    # Any other pod with that label would count as a member that can be spared.
    matchExpressions: [{key: statefulset.kubernetes.io/pod-name, operator: Exists}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
spec:
  # The controller sets the count of replicas, because members must be removed before their pods are.
  serviceName: {{ $name }}-peers
  # No member is ready without a quorum, so none may wait for another to start.
  podManagementPolicy: Parallel
  # With that policy, a rolling update deletes a ready member even while another is down, and ignores the disruption
  # budget. The controller replaces the pods instead.
  updateStrategy: {type: OnDelete}
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}}
      annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "concord") .Values.podAnnotations | toJson }}
    spec:
      {{- include "concord.placement" . | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 15
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: {{ $name }}}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zoneSpread }}
          labelSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}}
      # The controller knows that a volume is empty while the first has said so and the second has not finished.
      initContainers:
        - name: volume
          {{- include "concord.container" . | nindent 10 }}
          # From here on, restored data is the member's, and no other restore may replace it.
          command:
            - bash
            - -ec
            - cd /var/lib/concord; rm -f unserved; [ -e data/member ] || printf empty >/dev/termination-log
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/concord}
        - name: wait
          {{- include "concord.container" . | nindent 10 }}
          command: [concord, kubernetes, member]
          env:
            {{- include "concord.memberEnvironment" . | nindent 12 }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            {{- include "concord.memberMounts" . | nindent 12 }}
      containers:
        - name: concord
          {{- include "concord.container" . | nindent 10 }}
          # A container that restarts must decide again, because the cluster may have been recorded since.
          command:
            - bash
            - -euc
            - |
              flags=$(concord kubernetes member)
              if [ -e /etc/concord/cluster/admin.token ]; then concord kubernetes first-token & fi
              unset CONCORD_RELEASE CONCORD_NAMESPACE
              exec concordd serve $flags
          env:
            {{- include "concord.memberEnvironment" . | nindent 12 }}
            - {name: CONCORD_ENDPOINTS, value: "https://localhost:7400"}
            - {name: CONCORD_LISTEN, value: "0.0.0.0:7400"}
            - {name: CONCORD_PEER_LISTEN, value: "0.0.0.0:7401"}
            - {name: CONCORD_ADVERTISE_CLIENT, value: "https://$(CONCORD_NAME).{{ $domain }}:7400"}
            - {name: CONCORD_ADVERTISE_PEER, value: "$(CONCORD_NAME).{{ $domain }}:7401"}
            - {name: CONCORD_CLUSTER_SECRET_FILE, value: /etc/concord/tls/cluster.secret}
            {{- $server := ternary "tls/$(CONCORD_NAME).server" "server/tls" $isOwn }}
            {{- $peer := ternary "tls/$(CONCORD_NAME).peer" "peer/tls" $isOwn }}
            - {name: CONCORD_TLS_CERT, value: "/etc/concord/{{ $server }}.crt"}
            - {name: CONCORD_TLS_KEY, value: "/etc/concord/{{ $server }}.key"}
            - {name: CONCORD_TLS_CA, value: /etc/concord/{{ ternary "tls" "server" $isOwn }}/ca.crt}
            - {name: CONCORD_TLS_CLIENT_CA, value: /etc/concord/{{ ternary "tls" "server" $isOwn }}/ca.crt}
            - {name: CONCORD_PEER_TLS_CERT, value: "/etc/concord/{{ $peer }}.crt"}
            - {name: CONCORD_PEER_TLS_KEY, value: "/etc/concord/{{ $peer }}.key"}
            - {name: CONCORD_PEER_TLS_CA, value: /etc/concord/{{ ternary "tls/peer-ca.crt" "peer/ca.crt" $isOwn }}}
            {{- with $served.etcd }}
            - {name: CONCORD_ETCD, value: "true"}
            {{- if not .tls }}
            # etcd's clients share the client port. Tokens are still required once the first one exists.
            - {name: CONCORD_TLS_MODE, value: optional}
            - {name: CONCORD_ALLOW_UNAUTHENTICATED, value: "true"}
            {{- end }}
            {{- end }}
            {{- with $served.zookeeper }}
            - {name: CONCORD_ZOOKEEPER_{{ ternary "" "PLAIN_" .tls }}LISTEN, value: "0.0.0.0:2181"}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
          # A member answers nothing until it has loaded its state.
          startupProbe:
            httpGet: {path: /livez, port: client}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: client}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /readyz, port: client}
            periodSeconds: 2
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            {{- include "concord.memberMounts" . | nindent 12 }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        # The controller creates these two only after the first pod has reported an empty volume.
        - name: tls
          secret: {secretName: {{ $name }}-tls, defaultMode: 288, optional: true}
        - name: cluster
          secret: {secretName: {{ $name }}-cluster, defaultMode: 288, optional: true}
        {{- range $port := ternary (list) (list "server" "peer") $isOwn }}
        - name: {{ $port }}
          {{- if eq $.Values.tls.issuer "cert-manager" }}
          secret: {secretName: {{ $name }}-{{ $port }}-tls, defaultMode: 288}
          {{- else }}
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              {{- range $key, $value := include "concord.issuer" (list $ $port) | fromYaml }}
              csi.cert-manager.io/issuer-{{ $key }}: {{ quote $value }}
              {{- end }}
              csi.cert-manager.io/dns-names: "${POD_NAME}.{{ $domain }}{{ if eq $port "server" }},{{ include "concord.hosts" $ }}{{ end }}"
              csi.cert-manager.io/key-usages: digital signature,key encipherment,server auth{{ if eq $port "peer" }},client auth{{ end }}
              csi.cert-manager.io/duration: {{ mul $.Values.tls.days 24 }}h
              csi.cert-manager.io/fs-group: "7400"
          {{- end }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
