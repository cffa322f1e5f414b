# Replicas of a service for a router outside the cluster. Put your own image and command in place of the example.
# The credentials file says how they reach it: by UDP (--router 10.0.0.1), or by its gateway (--router wss://HOST).
#
#   sluice pass create acme/prod/echo --tenant 1 --offer echo --router 10.0.0.1 --file echo.agent
#   kubectl create secret generic echo --from-file=echo.agent
#
# It fits the Pod Security level "restricted". The replicas need no Service, because they open no port.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: echo
spec:
  replicas: 3
  # An agent has no probe: it ends if it cannot register. So a new one must last a while before an old one goes.
  minReadySeconds: 15
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: echo}
  template:
    metadata:
      labels: {app.kubernetes.io/name: echo}
    spec:
      automountServiceAccountToken: false
      # After SIGTERM, an agent takes up to 20 s to finish its work.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: echo
          image: sluice
          imagePullPolicy: IfNotPresent
          command: [python3, /usr/share/doc/libsluice-dev/examples/echo.py, /credentials/echo.agent]
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # As a file and not as a variable, so that a renewed pass needs no restart.
          volumeMounts:
            - {name: credentials, mountPath: /credentials, readOnly: true}
      volumes:
        - name: credentials
          secret: {secretName: echo}
