{{- $name := include "concord.name" . }}
# The members' names. They must resolve before the members are ready, or no cluster could form.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  namespace: {{ quote .Release.Namespace }}
  labels: {app.kubernetes.io/name: {{ $name }}-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: client, port: 7400}
    - {name: peer, port: 7401}
{{- $services := dict $name (list (dict "name" "client" "port" 7400 "appProtocol" "https")) }}
{{- range $protocol, $served := include "concord.served" . | fromYaml }}
{{- $port := dict "name" $protocol "port" $served.port "targetPort" (ternary 7400 2181 (eq $protocol "etcd")) }}
{{- $_ := set $services $served.name (append (get $services $served.name | default list) $port) }}
{{- end }}
{{- range $service, $ports := $services }}
---
# The ready members, for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ $service }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports: {{ toJson $ports }}
{{- end }}
