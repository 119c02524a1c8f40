# A Concord cluster with TLS and tokens, for the namespace into which it is applied. It needs the secrets that
# docker/kubernetes/install creates. See docs/guides/kubernetes.md.

# The members' names. They must resolve before the members are ready, or no cluster could form.
apiVersion: v1
kind: Service
metadata:
  name: concord-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: concord}
  ports:
    - {name: client, port: 7400}
    - {name: peer, port: 7401}
---
# The ready members, for clients.
apiVersion: v1
kind: Service
metadata:
  name: concord
spec:
  selector: {app.kubernetes.io/name: concord}
  ports:
    - {name: client, port: 7400, appProtocol: https}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: concord
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: concord}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: concord
spec:
  # There is no replica count here, so that applying this file again never resizes the cluster.
  serviceName: concord-peers
  # No member is ready without a quorum, so none may wait for another to start.
  podManagementPolicy: Parallel
  # With that policy, a rolling update deletes a ready member even while another is down, and ignores the disruption
  # budget. docker/kubernetes/update replaces the pods instead. The null clears the default of an earlier installation.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: concord}
  template:
    metadata:
      labels: {app.kubernetes.io/name: concord}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 7400
        runAsGroup: 7400
        fsGroup: 7400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: concord}
      containers:
        - name: concord
          image: concord
          command:
            - bash
            - -euc
            - |
              domain=concord-peers.$NAMESPACE.svc
              founders='' urls=''
              for name in concord-0 concord-1 concord-2; do
                  founders+=${founders:+,}$name=$name.$domain:7401
                  urls+=${urls:+,}https://$name.$domain:7400
              done
              tls=/etc/concord/tls/$CONCORD_NAME
              serve=(concordd serve --listen 0.0.0.0:7400 --peer-listen 0.0.0.0:7401
                  --advertise-client "https://$CONCORD_NAME.$domain:7400" --advertise-peer "$CONCORD_NAME.$domain:7401"
                  --tls-cert "$tls.server.crt" --tls-key "$tls.server.key"
                  --peer-tls-cert "$tls.peer.crt" --peer-tls-key "$tls.peer.key")

              # Only the word "new" lets a cluster form. The installation replaces it with the cluster's id.
              id=$(</etc/concord/cluster/id)
              if [ "$id" = new ]; then exec "${serve[@]}" --cluster "$founders"; fi

              # A member of this name, while the volume is empty, has lost its data and must make room.
              token=/etc/concord/cluster/join.token
              ask() { concord --endpoints "$urls" --token-file "$token" "$@"; }
              while [ ! -e "$CONCORD_DATA/member" ]; do
                  if members=$(ask member list); then
                      grep -qF " $CONCORD_NAME.$domain:7401" <<<"$members" || break
                      ask member remove "$CONCORD_NAME" --wait && break
                  fi
                  sleep 1
              done
              exec "${serve[@]}" --cluster-id "${id:?}" --join "$urls" --join-token-file "$token"
          env:
            - name: CONCORD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # The root of a volume may contain lost+found.
            - {name: CONCORD_DATA, value: /var/lib/concord/data}
            - {name: CONCORD_CLUSTER_SECRET_FILE, value: /etc/concord/tls/cluster.secret}
            - {name: CONCORD_TLS_CA, value: /etc/concord/tls/ca.crt}
            - {name: CONCORD_TLS_CLIENT_CA, value: /etc/concord/tls/ca.crt}
            - {name: CONCORD_PEER_TLS_CA, value: /etc/concord/tls/peer-ca.crt}
            # These two are for 'concord' in the container.
            - {name: CONCORD_CA_FILE, value: /etc/concord/tls/ca.crt}
            - {name: CONCORD_ENDPOINTS, value: "https://localhost:7400"}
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
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/concord}
            - {name: tls, mountPath: /etc/concord/tls, readOnly: true}
            - {name: cluster, mountPath: /etc/concord/cluster, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: concord-tls, defaultMode: 0440}
        - name: cluster
          secret: {secretName: concord-cluster, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
