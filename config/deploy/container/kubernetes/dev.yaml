# A router for development in one pod, with an agent that answers and an MCP server behind a bridge. Other pods reach
# its gateway at http://sluice:7680. It fits the Pod Security level "restricted", and needs Kubernetes 1.29 or later.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sluice
spec:
  # Each pod is a router of its own, with its own key, so there must never be two.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: sluice}
  template:
    metadata:
      labels: {app.kubernetes.io/name: sluice}
      annotations: {kubectl.kubernetes.io/default-container: router}
    spec:
      automountServiceAccountToken: false
      # The Service would give the containers variables such as SLUICE_PORT.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      # As a sidecar, the router is ready before the agents start, and ends after them.
      initContainers:
        - name: router
          restartPolicy: Always
          image: sluice
          imagePullPolicy: IfNotPresent
          args: [dev, --listen, "0.0.0.0:7680", --share, /share]
          ports:
            - {name: gateway, containerPort: 7680}
          startupProbe:
            exec: {command: [sh, -c, "sluice dev --env >/dev/null"]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /healthz, port: gateway}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /tmp}
            - {name: share, mountPath: /share}
      containers:
        - name: echo
          image: sluice
          imagePullPolicy: IfNotPresent
          command: [python3, /usr/share/doc/libsluice-dev/examples/echo.py, /share/dev.agent]
          resources: &small
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext: *confined
          volumeMounts:
            - {name: share, mountPath: /share}
        - name: tools
          image: sluice
          imagePullPolicy: IfNotPresent
          command: [sluice-bridge, /share/dev.agent, --mcp, demo, --, /usr/share/sluice-bridge/example-mcp-server]
          resources: *small
          securityContext: *confined
          volumeMounts:
            - {name: share, mountPath: /share}
      volumes:
        - {name: state, emptyDir: {}}
        - {name: share, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: sluice
spec:
  selector: {app.kubernetes.io/name: sluice}
  ports:
    - {name: gateway, port: 7680, targetPort: 7680}
