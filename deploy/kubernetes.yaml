# Gives each node a stable name, such as quorate-0.quorate.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: { app: quorate }
spec:
  clusterIP: None
  # The nodes must find each other before the cluster is formed, and so before they are ready.
  publishNotReadyAddresses: true
  selector: { app: quorate }
  ports:
    - name: quorate
      port: 7401
---
# Lets maintenance stop only one node at a time, so that a majority keeps running. It stops none while the
# quorum is lost, because then no node is ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorate }
---
# Only Prometheus and pods with the label quorate-client may connect. Each still needs a token or a certificate.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate
spec:
  podSelector:
    matchLabels: { app: quorate }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: quorate }
        - podSelector:
            matchLabels: { quorate-client: "true" }
        # A podSelector alone matches only pods of this namespace.
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: monitoring }
          podSelector:
            matchLabels: { app.kubernetes.io/name: prometheus }
      ports:
        - port: 7401
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate
  replicas: 3
  # No node is ready before a quorum runs. With the default, OrderedReady, the first pod would wait for
  # the others for ever, also after a power failure.
  podManagementPolicy: Parallel
  # With Parallel, a RollingUpdate stops a pod although another one is down, and so loses the quorum
  # (kubernetes#96218). roll.sh replaces the pods instead. The null deletes the default that Kubernetes has
  # stored for a StatefulSet without a strategy, and that it refuses together with OnDelete.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector:
    matchLabels: { app: quorate }
  template:
    metadata:
      labels: { app: quorate }
    spec:
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: { app: quorate }
      containers:
        - name: quorate
          image: quorate
          # Pod quorate-0 is node 1.
          command: [sh, -c, 'id=$((${HOSTNAME##*-} + 1)); exec quorate serve --id "$id" --tls "/tls/node-$id"']
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          env:
            - { name: QUORATE_CLUSTER, value: prod }
            - { name: QUORATE_DATA, value: /data/node }
            - { name: QUORATE_LISTEN, value: "0.0.0.0:7401" }
            - name: QUORATE_PEERS
              value: 1=quorate-0.quorate:7401,2=quorate-1.quorate:7401,3=quorate-2.quorate:7401
            - { name: QUORATE_ENDPOINTS, value: "quorate-0.quorate:7401,quorate-1.quorate:7401,quorate-2.quorate:7401" }
            - { name: QUORATE_TOKENS, value: /tokens/tokens.json }
            # At the memory limit, Kubernetes kills the node together with its runners of deployed code. So three
            # full runners must fit beside the node. For the default of 512 MiB each, raise the limit to 3Gi.
            - { name: QUORATE_LIMIT, value: runnerBytesMax=268435456 }
          ports:
            - { name: quorate, containerPort: 7401 }
          # Fails on all nodes while the quorum is lost.
          readinessProbe:
            httpGet: { path: /readyz, port: quorate, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          # Must not ask for /readyz: restarts do not bring a quorum back.
          livenessProbe:
            httpGet: { path: /livez, port: quorate, scheme: HTTPS }
            periodSeconds: 10
            failureThreshold: 6
          resources:
            # A node fills half of the memory that it sees with data. Without a limit, that is the whole machine's.
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: tokens, mountPath: /tokens, readOnly: true }
      volumes:
        # One secret for each node, as "quorate certs" and cert-manager make them.
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: quorate-node-1
                  items:
                    - { key: ca.crt, path: node-1/ca.crt }
                    - { key: tls.crt, path: node-1/tls.crt }
                    - { key: tls.key, path: node-1/tls.key }
              - secret:
                  name: quorate-node-2
                  items:
                    - { key: ca.crt, path: node-2/ca.crt }
                    - { key: tls.crt, path: node-2/tls.crt }
                    - { key: tls.key, path: node-2/tls.key }
              - secret:
                  name: quorate-node-3
                  items:
                    - { key: ca.crt, path: node-3/ca.crt }
                    - { key: tls.crt, path: node-3/tls.crt }
                    - { key: tls.key, path: node-3/tls.key }
        - name: tokens
          secret: { secretName: quorate-tokens, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
