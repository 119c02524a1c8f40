{{- if .Values.agents.enabled }}
{{- $name := include "concord.name" . }}
# Leads each pod to the agent of its own node.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-agent
  namespace: {{ quote .Release.Namespace }}
spec:
  internalTrafficPolicy: Local
  selector: {app.kubernetes.io/name: {{ $name }}-agent}
  ports:
    - {name: client, port: 7400}
    - {name: consul, port: 8500}
    - {name: dns, port: 8600, protocol: UDP}
    - {name: dns-tcp, port: 8600}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}-agent
  namespace: {{ quote .Release.Namespace }}
spec:
  # The new pod takes over the lease before the old one stops, however long its image takes to pull.
  updateStrategy:
    rollingUpdate: {maxSurge: 10%, maxUnavailable: 0}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}-agent}
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ $name }}-agent}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 5
      {{- include "concord.pod" . | nindent 6 }}
      {{- with .Values.agents.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
      containers:
        - name: agent
          {{- include "concord.container" . | nindent 10 }}
          command: [concordd, agent]
          env:
            # The node's name and address outlast the pod, so its successor counts as a restart.
            - name: CONCORD_AGENT_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: CONCORD_AGENT_ID
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: CONCORD_AGENT_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - {name: CONCORD_AGENT_MEMBERS, value: "https://{{ $name }}:7400"}
            - {name: CONCORD_AGENT_TLS_CA, value: /etc/concord/agent/ca.crt}
            - {name: CONCORD_AGENT_TOKEN_FILE, value: /etc/concord/agent/token}
            - {name: CONCORD_AGENT_ALLOW_REMOTE, value: "true"}
            - {name: CONCORD_AGENT_LISTEN, value: "0.0.0.0:7400"}
            - {name: CONCORD_AGENT_CONSUL_LISTEN, value: "0.0.0.0:8500"}
            - {name: CONCORD_AGENT_DNS_LISTEN, value: "0.0.0.0:8600"}
            {{- range .Values.agents.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 7400}
            - {name: consul, containerPort: 8500}
            - {name: dns, containerPort: 8600, protocol: UDP}
            - {name: dns-tcp, containerPort: 8600}
          # An agent that cannot attach, as with a refused token, stops the rollout.
          startupProbe:
            httpGet: {path: /readyz, port: client}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: client}
            timeoutSeconds: 3
          # /readyz fails while the cluster is away, which is when pods need the agent's last answers.
          readinessProbe:
            httpGet: {path: /livez, port: client}
            periodSeconds: 2
          resources: {{ toJson .Values.agents.resources }}
          volumeMounts:
            - {name: access, mountPath: /etc/concord/agent, readOnly: true}
      volumes:
        - name: access
          secret: {secretName: {{ $name }}-agent, defaultMode: 288}
{{- end }}
