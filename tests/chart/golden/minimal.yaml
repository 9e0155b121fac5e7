---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-deny
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-access
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: access
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
      - port: 2110
        protocol: TCP
      - port: 2143
        protocol: TCP
      - port: 2993
        protocol: TCP
      - port: 2995
        protocol: TCP
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
      - port: 8053
        protocol: UDP
      - port: 8053
        protocol: TCP
      to:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            k8s-app: kube-dns
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: openshift-dns
    - ports:
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: routing
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-check
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: check
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
      - port: 8053
        protocol: UDP
      - port: 8053
        protocol: TCP
      to:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            k8s-app: kube-dns
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: openshift-dns
    - ports:
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 2465
        protocol: TCP
      - port: 2525
        protocol: TCP
      - port: 2587
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: ingress
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 2110
        protocol: TCP
      - port: 2143
        protocol: TCP
      - port: 2993
        protocol: TCP
      - port: 2995
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: access
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-cluster-init
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: cluster-init
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
      - port: 8053
        protocol: UDP
      - port: 8053
        protocol: TCP
      to:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            k8s-app: kube-dns
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: openshift-dns
    - ports:
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-ingress
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: ingress
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
      - port: 2465
        protocol: TCP
      - port: 2525
        protocol: TCP
      - port: 2587
        protocol: TCP
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
      - port: 8053
        protocol: UDP
      - port: 8053
        protocol: TCP
      to:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            k8s-app: kube-dns
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: openshift-dns
    - ports:
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: routing
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-queue
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: queue
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: queue
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2090
        protocol: TCP
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
      - port: 8053
        protocol: UDP
      - port: 8053
        protocol: TCP
      to:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            k8s-app: kube-dns
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: openshift-dns
    - ports:
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: routing
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: queue
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 25
        protocol: TCP
      to:
      - ipBlock:
          cidr: 0.0.0.0/0
      - ipBlock:
          cidr: ::/0

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-routing
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: routing
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: access
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: ingress
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: queue
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2090
        protocol: TCP
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
      - port: 8053
        protocol: UDP
      - port: 8053
        protocol: TCP
      to:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            k8s-app: kube-dns
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: openshift-dns
    - ports:
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 443
        protocol: TCP
      to:
      - ipBlock:
          cidr: 0.0.0.0/0
      - ipBlock:
          cidr: ::/0

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-store
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: network
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: store
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: access
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: check
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: cluster-init
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: ingress
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: queue
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: routing
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2090
        protocol: TCP
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2080
        protocol: TCP
  egress:
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
    - ports:
      - port: 53
        protocol: UDP
      - port: 53
        protocol: TCP
      - port: 5353
        protocol: UDP
      - port: 5353
        protocol: TCP
      - port: 8053
        protocol: UDP
      - port: 8053
        protocol: TCP
      to:
      - namespaceSelector: {}
        podSelector:
          matchLabels:
            k8s-app: kube-dns
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: openshift-dns
    - ports:
      - port: 2587
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: ingress
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 2465
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: ingress
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 2143
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: access
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 2993
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: access
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: routing
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: queue
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 2080
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino

---
# Source: postino/templates/objects.yaml
# _pdb.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mail-postino-store
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: store

---
# Source: postino/templates/objects.yaml
# _pdb.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mail-postino-routing
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: routing
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  maxUnavailable: 1
  # A pod that never became ready must not hold up a node's drain. A store's must: it has the mail.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: routing

---
# Source: postino/templates/objects.yaml
# _pdb.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mail-postino-queue
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: queue
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  maxUnavailable: 1
  # A pod that never became ready must not hold up a node's drain. A store's must: it has the mail.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: queue

---
# Source: postino/templates/objects.yaml
# _pdb.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mail-postino-ingress
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: ingress
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  maxUnavailable: 1
  # A pod that never became ready must not hold up a node's drain. A store's must: it has the mail.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: ingress

---
# Source: postino/templates/objects.yaml
# _pdb.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mail-postino-access
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  maxUnavailable: 1
  # A pod that never became ready must not hold up a node's drain. A store's must: it has the mail.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: access

---
# Source: postino/templates/objects.yaml
# _serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: mail-postino
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: config
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
automountServiceAccountToken: false

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-store-6fdbae8fda
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    postino/reserve-percent: "1"
    postino/tracking-percent: "10"
data:
  store.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "0.0.0.0:2080"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store]
    join = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
    join_unlisted = true
    shards = 64
  
    [store.database]
    block_cache = "128 MiB"
    write_buffer = "64 MiB"
  
    [store.tracking]
    refusals_size = "3640 KiB"
    size = "29120 KiB"
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-routing-f1c7ee0208
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  routing.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "0.0.0.0:2080"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing]
    cached_domains = 100000
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-queue-30f30ee16d
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  queue.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "0.0.0.0:2080"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [queue]
    local_memory = "8 MiB"
    waiting_messages = 20000
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-ingress-d0be4f6437
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  ingress.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress]
    message_memory = "256 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "0.0.0.0:2080"
    smtp = "0.0.0.0:2525"
    submission = "0.0.0.0:2587"
    submissions = "0.0.0.0:2465"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    names = ["imap.mail.example.org","pop3.mail.example.org","submission.mail.example.org"]

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-access-cc0f708e6d
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  access.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access]
    message_memory = "192 MiB"
  
    [access.imap]
    cache = "256 MiB"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "0.0.0.0:2080"
    imap = "0.0.0.0:2143"
    imaps = "0.0.0.0:2993"
    pop3 = "0.0.0.0:2110"
    pop3s = "0.0.0.0:2995"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    names = ["imap.mail.example.org","pop3.mail.example.org","submission.mail.example.org"]

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-config
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: config
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    # What an upgrade is checked against.
    postino/shards: "64"
    postino/store-replicas: "3"
    postino/tracking-percent: "10"
    postino/reserve-percent: "1"
    postino/grpc: spiffe://postino.internal

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-scripts
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: config
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
data:
  cluster-init.sh: |
    #!/usr/bin/env bash
    # Makes one cluster of the store pods, or takes those in that are missing. Safe to repeat.
    #
    # STORES   the stores' gRPC endpoints, separated by spaces; the first one may found the cluster
    # SHARDS   mail shards of a new cluster
    # FOUND    yes: a new cluster may be made. Anything else: only an existing one is joined.
    # MARK, KEPT_MARK  the records of an earlier cluster, if they exist. Each ends with what that one was restored from.
    # RECORDS  the names of their ConfigMaps
    # NOT_RESTORED  the backup or time that the values name although FOUND is not yes
    # RESTORE  the backup in $BACKUPS [/backups] that a new cluster begins with; it has its own number of shards
    # RESTORE_AT  instead: a time or "latest", to which a new cluster is restored from the log archive $ARCHIVE
    # UNENCRYPTED  yes: an encrypted archive is restored to stores without a key
    # SKIP_DAMAGED  yes: the restore goes on without damaged files and missing objects
    # KEY_FILES  the master keys of that backup, separated by spaces; the current one is first
    #
    # A cluster is never made beside an existing one: if any store belongs to a cluster already, the
    # others join that one, each as a new node; so does a first store that has lost its disk.
    set -euo pipefail
    # As process 1 it would ignore the signal, and a deleted Job could still found a cluster.
    trap 'exit 143' TERM
    read -r -a stores <<<"${STORES:?}"
    
    say() { echo "cluster-init: $*" >&2; }
    status() { postino cluster status --json --endpoint "$1"; }
    # The cluster that a node belongs to, by its own status; nothing if it belongs to none.
    cluster_of() { awk '/"identity": \{/ { own = 1 } own && $1 == "\"cluster\":" { gsub(/[",]/, "", $2); print $2; exit }'; }
    
    # Until every store answers. The Job's deadline ends this.
    declare -A cluster=()
    for store in "${stores[@]}"; do
        until answer=$(status "$store"); do
            say "waiting for $store"
            sleep 2
        done
        cluster[$store]=$(cluster_of <<<"$answer")
    done
    
    existing= member=
    for store in "${stores[@]}"; do
        [ -n "${cluster[$store]}" ] || continue
        if [ -n "$existing" ] && [ "$existing" != "${cluster[$store]}" ]; then
            say "the stores belong to different clusters: $existing and ${cluster[$store]} ($store)"
            exit 1
        fi
        existing=${cluster[$store]} member=$store
    done
    
    wanted=${RESTORE_AT:-${RESTORE:-${NOT_RESTORED:-}}}
    if [ -n "$wanted" ] && [[ -n $existing || ${FOUND:-} != yes ]]; then
        say "$wanted is not restored by this run: only a new cluster is restored${existing:+, and the stores belong to cluster $existing}"
    fi
    
    if [ -z "$existing" ]; then
        if [ "${FOUND:-}" != yes ]; then
            say "no store belongs to a cluster, and this is not a first install: have the volumes been lost?"
            say "to create or restore a cluster, uninstall the release and install it again"
            exit 1
        fi
        for mark in "${MARK:-}" "${KEPT_MARK:-}"; do
            # "latest" is no fixed state: it has what the lost cluster has archived.
            if [[ -n $mark && ${RESTORE_AT:-} != latest && ( -z $wanted || $mark == "founded $wanted" ) ]]; then
                say "no store belongs to a cluster, but this release has had one${wanted:+, restored from $wanted}: have the volumes been lost?"
                say "restore the newest backup with cluster.restore or cluster.restoreAt"
                say "to go on with the present values instead, run: kubectl delete configmap --ignore-not-found ${RECORDS:-}"
                exit 1
            fi
        done
        keys=() flag=--key-file
        for file in ${KEY_FILES:-}; do
            keys+=("$flag" "$file")
            flag=--previous-key-file
        done
        [ "${UNENCRYPTED:-no}" != yes ] || keys+=(--unencrypted)
        if [ -n "${RESTORE_AT:-}" ]; then
            # It also exits with 1 if it has restored the cluster and lists losses.
            postino restore "${ARCHIVE:?}" --at "$RESTORE_AT" "${keys[@]}" --endpoint "${stores[@]}" || [ -n "$(status "${stores[0]}" | cluster_of)" ]
            exit
        fi
        if [ -n "${RESTORE:-}" ]; then
            restore=(restore "${BACKUPS:-/backups}/$RESTORE" "${keys[@]}")
            [ "${SKIP_DAMAGED:-no}" = yes ] || exec postino "${restore[@]}" --endpoint "${stores[@]}"
            # It also exits with 1 if it has restored the rest.
            postino "${restore[@]}" --skip-damaged --endpoint "${stores[@]}" || [ -n "$(status "${stores[0]}" | cluster_of)" ]
            exit
        fi
        exec postino cluster init --shards "${SHARDS:?}" --endpoint "${stores[@]}"
    fi
    
    # Any member takes the others in, each as a new node.
    for store in "${stores[@]}"; do
        [ -n "${cluster[$store]}" ] || postino cluster join --endpoint "$store" "$member"
    done
    
  backup.sh: |
    #!/usr/bin/env bash
    # Takes or resumes the next backup of the running cluster, and prunes old ones. Only postino may delete a backup:
    # it releases the backup's pin on the bodies in object storage.
    #
    # STORES       the stores' gRPC endpoints, separated by spaces; any of them will do
    # INCREMENTS   the number of incremental backups after each full one
    # KEEP_COUNT   this many of the newest backups are kept
    # KEEP_DAYS    and all that are at most this many days old
    # VERIFY       yes: the new backup is read back
    # WITH_OBJECTS yes: the bodies in object storage are copied into the backup
    # BACKUPS      a directory or s3://BUCKET/PREFIX [/backups]
    # KEY_FILES    the master keys, separated by spaces; the current one is first
    # PATIENCE     seconds for a member of the cluster to answer [60]
    #
    # With RESTORE (a backup's name) and ACCOUNT, it restores that account instead; with MAILBOX, only that mailbox.
    # With UNENCRYPTED=yes, it restores from an encrypted backup to stores without a key.
    set -euo pipefail
    root=${BACKUPS:-/backups}
    
    say() { echo "backup: $*" >&2; }
    
    keys=() flag=--key-file
    for file in ${KEY_FILES:-}; do
        keys+=("$flag" "$file")
        flag=--previous-key-file
    done
    
    # shellcheck source=charts/postino/files/member.sh
    # shellcheck shell=bash
    # Sets "member" to the first of STORES that belongs to a cluster, or to nothing. A standby is no member.
    # Also sets "answer" to the last answer, and "silent" to the error of a store that did not answer.
    #
    # Without a member, it retries for up to PATIENCE seconds:
    #   --wait-for-answers  until all stores answer: a network policy may reject a new pod at first
    #   --wait-for-cluster  also after that
    find_member() {
        local store
        while :; do
            member='' silent=''
            for store in ${STORES:?}; do
                if ! answer=$(postino cluster status --json --endpoint "$store" 2>&1); then
                    silent="$store does not answer: $answer"
                elif [[ $answer == *'"cluster": "'[!\"]* ]]; then
                    # shellcheck disable=SC2034 # The caller reads it.
                    member=$store
                    return 0
                fi
            done
            [ -n "$silent" ] || [ "$1" = --wait-for-cluster ] || return 0
            [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
            sleep 1
        done
    }
    find_member --wait-for-answers
    [ -n "$member" ] || { say "no member of a cluster answers${silent:+; $silent}"; exit 1; }
    
    if [ -n "${RESTORE:-}${ACCOUNT:-}${MAILBOX:-}" ]; then
        [ "${UNENCRYPTED:-no}" != yes ] || keys+=(--unencrypted)
        exec postino restore "$root/${RESTORE:?must name a backup}" "--account=${ACCOUNT:?must name an account}" \
            ${MAILBOX:+"--mailbox=$MAILBOX"} "${keys[@]}" --endpoint "$member"
    fi
    
    keep=(--keep "$KEEP_COUNT")
    [ "$KEEP_DAYS" -eq 0 ] || keep+=(--keep-for "${KEEP_DAYS}d")
    series=(--series --full-every "$((INCREMENTS + 1))")
    [ "$VERIFY" = yes ] || series+=(--no-verify)
    [ "${WITH_OBJECTS:-no}" != yes ] || series+=(--with-objects)
    
    # Pruning first lets a lower backup.keep free a full volume.
    postino backup prune "$root" "${keep[@]}" --endpoint "$member" || say "pruning failed; the backup is taken anyway"
    if ! postino backup create "$root" "${series[@]}" "${keep[@]}" "${keys[@]}" --endpoint "$member"; then
        say "the run failed, and the next one resumes it. If the volume is full, expand it or lower backup.keep"
        exit 1
    fi
    postino backup list "$root" || say "the backup is good, but the list of backups could not be read"
    
  check.sh: |
    #!/usr/bin/env bash
    # What `helm test` runs: every store belongs to the cluster and knows all leaders, and every
    # protocol greets through its Service. On a standby: every store follows the archive.
    #
    # STORES   the stores' gRPC endpoints, separated by spaces
    # PATIENCE seconds for the stores to become healthy, and for the Services to accept a connection [60]
    # GREETS   NAME=HOST:PORT=GREETING, separated by spaces; "_" stands for a space
    #
    # Where pods are among the networks whose connections start with a PROXY header, they are not greeted without one.
    set -uo pipefail
    failed=0
    no() { echo "FAILED: $*"; failed=1; }
    
    # look STORE: sets "wrong" to what is wrong with it; to nothing, if it is well.
    cluster='' standby=
    look() {
        local answer id
        wrong=
        if ! answer=$(postino cluster status --json --endpoint "$1" 2>&1); then
            wrong="does not answer: $answer"
            return
        fi
        id=$(awk '$1 == "\"cluster\":" { gsub(/[",]/, "", $2); print $2 }' <<<"$answer")
        if grep -q '^  "standby": {' <<<"$answer"; then
            standby=yes
            grep -q '"phase": "following"' <<<"$answer" || wrong="does not follow the archive yet"
        elif [ -z "$id" ]; then
            wrong="belongs to no cluster"
        elif [ "${cluster:=$id}" != "$id" ]; then
            wrong="belongs to a different cluster than the previous stores"
        elif grep -q '"leader": null' <<<"$answer"; then
            wrong="has a shard without a leader"
        elif grep '"halted":' <<<"$answer" | grep -qv '""'; then
            wrong="has a halted replica"
        fi
    }
    
    for store in ${STORES:?}; do
        look "$store"
        while [ -n "$wrong" ] && [ $SECONDS -lt "${PATIENCE:-60}" ]; do
            sleep 1
            look "$store"
        done
        if [ -n "$wrong" ]; then no "$store $wrong"; else echo "ok: $store"; fi
    done
    
    # greeting HOST PORT [HEADER]: sets "line" to the first line that a server sends.
    greeting() {
        line=
        # Each node's network policy admits a new pod at its own time.
        until { exec 3<>"/dev/tcp/$1/$2"; } 2>/dev/null; do
            [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
            sleep 1
        done
        [ -z "${3:-}" ] || printf '%s\r\n' "$3" >&3
        read -r -t 10 line <&3 || true
        exec 3>&-
    }
    
    # A standby serves no clients.
    [ -z "$standby" ] || exit $failed
    for entry in ${GREETS:-}; do
        IFS='=' read -r name address wanted <<<"$entry"
        wanted=${wanted//_/ }
        greeting "${address%:*}" "${address##*:}"
        [ -n "$line" ] || greeting "${address%:*}" "${address##*:}" "PROXY UNKNOWN"
        case $line in
            "$wanted"*) echo "ok: $name at $address: $line" ;;
            *) no "$name at $address says \"$line\", not \"$wanted\"" ;;
        esac
    done
    exit $failed

---
# Source: postino/templates/objects.yaml
# _store.yaml
# Names of the single store pods. They must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-store
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}

---
# Source: postino/templates/objects.yaml
# _store.yaml
# The store pods that are ready and not terminating. The preStop hook and the readiness probe look this name up.
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-store-ready
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
# Each client's connection goes to one routing pod, chosen when it is made; it makes a new one every minute.
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-routing
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: routing
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: routing
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-imap
  namespace: post
  labels:
    app.kubernetes.io/component: access
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: imap
      port: 143
      targetPort: imap
    - name: imaps
      port: 993
      targetPort: imaps

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-pop3
  namespace: post
  labels:
    app.kubernetes.io/component: access
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: pop3
      port: 110
      targetPort: pop3
    - name: pop3s
      port: 995
      targetPort: pop3s

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-smtp
  namespace: post
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: ingress
  ports:
    - name: smtp
      port: 25
      targetPort: smtp

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-submission
  namespace: post
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: ingress
  ports:
    - name: submission
      port: 587
      targetPort: submission
    - name: submissions
      port: 465
      targetPort: submissions

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-postino-routing
  namespace: post
  labels:
    app.kubernetes.io/component: routing
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: routing
  template:
    metadata:
      labels:
        app.kubernetes.io/component: routing
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: fd426d584b139b3d9053ec27e8e4ca0b28780b19090b285feeef6629180893d5
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: mail-postino
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: routing
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: routing
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, routing, --config, /etc/postino/settings/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POSTINO__LISTEN__ADMIN
              value: "$(POD_IP):2090"
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: grpc, containerPort: 2090}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 128Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/settings
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - name: grpc
              mountPath: /etc/postino/grpc
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: mail-postino-routing-f1c7ee0208
            items:
              - {key: routing.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi
        - name: grpc
          secret:
            secretName: mail-postino-grpc-routing
            defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-postino-queue
  namespace: post
  labels:
    app.kubernetes.io/component: queue
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: queue
  template:
    metadata:
      labels:
        app.kubernetes.io/component: queue
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: 5143723e592fa68cec9f4cb327e1d0838b1557dc4f514500b47f832f66eb889b
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: mail-postino
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: queue
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: queue
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, queue, --config, /etc/postino/settings/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POSTINO__LISTEN__ADMIN
              value: "$(POD_IP):2090"
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: grpc, containerPort: 2090}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/settings
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - name: grpc
              mountPath: /etc/postino/grpc
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: mail-postino-queue-30f30ee16d
            items:
              - {key: queue.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi
        - name: grpc
          secret:
            secretName: mail-postino-grpc-queue
            defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-postino-ingress
  namespace: post
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: ingress
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ingress
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: b23695d1414f7348345dd6d05b02c3b4058baf3614299a7f6258db76d0d217f3
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: mail-postino
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 85
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: ingress
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: ingress
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, ingress, --config, /etc/postino/settings/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: smtp, containerPort: 2525}
            - {name: submission, containerPort: 2587}
            - {name: submissions, containerPort: 2465}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: {seconds: 30}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/settings
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - name: grpc
              mountPath: /etc/postino/grpc
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: mail-postino-ingress-d0be4f6437
            items:
              - {key: ingress.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi
        - name: grpc
          secret:
            secretName: mail-postino-grpc-ingress
            defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-postino-access
  namespace: post
  labels:
    app.kubernetes.io/component: access
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: access
  template:
    metadata:
      labels:
        app.kubernetes.io/component: access
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: 172c61a23f437ec763c7778c92df865aba8065434912b9885873e738bebfb537
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: mail-postino
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 85
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: access
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: access
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, access, --config, /etc/postino/settings/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: imap, containerPort: 2143}
            - {name: imaps, containerPort: 2993}
            - {name: pop3, containerPort: 2110}
            - {name: pop3s, containerPort: 2995}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              sleep: {seconds: 30}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/settings
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - name: grpc
              mountPath: /etc/postino/grpc
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: mail-postino-access-cc0f708e6d
            items:
              - {key: access.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi
        - name: grpc
          secret:
            secretName: mail-postino-grpc-access
            defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _store.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mail-postino-store
  namespace: post
  labels:
    app.kubernetes.io/component: store
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  serviceName: mail-postino-store
  replicas: 3
  # No pod is ready before a majority runs, so none can wait for the one before it.
  podManagementPolicy: Parallel
  # A rollout ignores unready pods with lower numbers, and some versions of Kubernetes ignore minReadySeconds. The
  # preStop hook keeps the quorum.
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
    # With this, a pod that is deleted during a rollout comes back with the new revision, which may be its repair.
    rollingUpdate: {partition: 0}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: store
  template:
    metadata:
      labels:
        app.kubernetes.io/component: store
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: 8d568383098423122d1f6de96220a0c2cf89b74552e47fbc7001a14ad33f0c74
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: postino-tmp
    spec:
      serviceAccountName: mail-postino
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 7260
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: postino
                  app.kubernetes.io/instance: mail
                  app.kubernetes.io/component: store
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: store
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, store, --config, /etc/postino/settings/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POSTINO__LISTEN__ADMIN
              value: "$(POD_IP):2090"
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POSTINO__GRPC__ADVERTISE
              value: "$(POD_NAME).mail-postino-store.post.svc.cluster.local:2090"
            # Its node's. Kubernetes gives pods that label from 1.35 on; before, this is empty, as by default.
            - name: POSTINO__STORE__ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
            - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
            - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
            - {name: POSTINO_TRUST_DOMAIN, value: postino.internal}
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: grpc, containerPort: 2090}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 120
            terminationGracePeriodSeconds: 60
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            exec:
              command:
                - bash
                - -c
                - |
                  #!/usr/bin/env bash
                  # The readiness probe of a store pod: /readyz, with one exception. Kubernetes replaces the next pod only when this one
                  # is ready, which needs a quorum. So a pod that a rollback has repaired also passes while two other stores do not serve.
                  #
                  # usage: ready.sh PORT REPAIR IDENTITY READY
                  #   PORT      the HTTP port of the stores
                  #   REPAIR    a file with the number of stores; it exists if this pod's revision is the target of a rollback or repair
                  #   IDENTITY  a file that exists if this store belongs to a cluster
                  #   READY     the DNS name of the store pods that are ready
                  set -u
                  port=$1 repair=$2 identity=$3 ready=$4
                  
                  # Sets "code" to the HTTP status at an address, and "page" to the response. Fails the probe if there is none.
                  ask() {
                      exec 3<>"/dev/tcp/$1/$port" || exit 1
                      printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
                      read -r -t 30 _ code _ <&3 || exit 1
                      read -r -t 30 -d '' page <&3
                  }
                  
                  ask "${POD_IP:?}"
                  [ "$code" != 200 ] || exit 0
                  echo "${page#*$'\r\n\r\n'}"
                  # No pod waits for pod 0. It stays unready, so that `helm --wait` and the upgrade checks see the outage.
                  [[ -e $repair && -e $identity && ${POD_NAME:?} != *-0 ]] || exit 1
                  
                  # A DNS outage gives neither NXDOMAIN nor addresses.
                  found=$(nslookup "$ready" 2>&1)
                  addresses=$(awk '$1 == "Name:" { named = 1 } named && $1 == "Address:" { print $2 }' <<<"$found")
                  [[ -n $addresses || $found == *NXDOMAIN* ]] || exit 1
                  # A leader that has lost its quorum still answers 200, so a larger cluster may have some.
                  serving=0 stores=$(<"$repair")
                  for address in $addresses; do
                      ask "$address"
                      [ "$code" = 503 ] || serving=$((serving + 1))
                  done
                  ((serving == 0 || stores - 1 - serving >= 2))
                - ready.sh
                - "2080"
                - /etc/postino/rollback/mail-postino-store-6fdbae8fda
                - /var/lib/postino/postino-data/store/identity
                - mail-postino-store-ready.post.svc.cluster.local.
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - |
                    #!/usr/bin/env bash
                    # The preStop hook of a store pod: waits until no shard needs this node for its quorum. With podManagementPolicy
                    # Parallel, Kubernetes deletes a pod for a rollout even while another one is down (kubernetes#96218).
                    #
                    # usage: quorum.sh SETTLE LIMIT READY LOG [TIMEOUT]
                    #   SETTLE   seconds for which stopping must have been safe: another pod may be about to stop
                    #   LIMIT    seconds after which the node stops anyway
                    #   READY    the DNS name of the store pods that are ready and not terminating
                    #   LOG      where to report; Kubernetes discards the output of a hook
                    #   TIMEOUT  seconds after which the node stops if the cluster does not answer, or if READY has no pods [30]
                    set -uo pipefail
                    settle=$1 limit=$2 ready=$3 log=$4 timeout=${5:-30}
                    
                    say() { echo "preStop: $*" >>"$log"; }
                    
                    # Reads `cluster status --json`. Prints the number of shards that need this node, and then what is wrong with their
                    # other voters. Prints nothing without an overview.
                    needed() {
                        awk '
                            function is_well(id) { return health[id] == "up" || health[id] == "full" }
                            # The replica acknowledges writes now, however badly.
                            function works(shard, n) {
                                return !fault[shard, n] && health[node[shard, n]] !~ /^(down|stopping|hung_disk|old_volume|unreachable)?$/
                            }
                            function blame(id, what) {
                                if (!(id in blamed)) blamed[id] = "; node " id (name[id] == "" ? "" : " (" name[id] ")") ": " what
                            }
                            /^  "/ { section = $1 }
                            # Strings keep their JSON escapes, so they contain no line break.
                            {
                                key = $1; gsub(/[":,]/, "", key)
                                value = $0; sub(/^[^:]*: "?/, "", value); sub(/"?,?$/, "", value)
                                field[key] = value
                            }
                            section ~ /identity/ && key == "node" { self = value }
                            section ~ /nodes/ && /^    [}]/ {
                                id = ids[++nodes] = field["node"]
                                health[id] = field["health"]; name[id] = field["name"]; cause[id] = field["cause"]
                            }
                            section ~ /shards/ && /^    [{]/ { shards++ }
                            section ~ /shards/ && /^        [}]/ && field["voter"] == "true" {
                                n = ++voters[shards]
                                node[shards, n] = field["node"]
                                fault[shards, n] = field["halted"] != "" ? "halted" : field["stalled"] == "true" ? "stalled" : ""
                                # The same limit as in `postino upgrade check`.
                                current[shards, n] = (field["lag"] + 0 <= 1000)
                            }
                            END {
                                if (!shards) exit
                                for (shard = 1; shard <= shards; shard++) {
                                    own = alive = others = cut = 0
                                    for (n = 1; n <= voters[shard]; n++) {
                                        id = node[shard, n]
                                        alive += works(shard, n)
                                        fit = works(shard, n) && current[shard, n]
                                        if (id == self) own = works(shard, n)
                                        else if (is_well(self) || is_well(id)) others += (fit && is_well(id))
                                        # A restart is the cure for an unhealthy node, so two of them must not wait for each other.
                                        # The other end of a broken link catches up once this node has given up its leadership.
                                        else if (health[self] == "link_down" && health[id] == "link_down") cut += (fault[shard, n] != "halted")
                                        else if (health[id] ~ /^(link_down|clients_cut_off)$/) cut += fit
                                        else others += fit
                                    }
                                    # Two nodes that are cut off may not reach each other, or leave no leader that clients reach.
                                    others += (cut > 0)
                                    quorum = int(voters[shard] / 2) + 1
                                    # Waiting helps neither a shard without a quorum, nor one that needs all of its voters.
                                    if (!own || voters[shard] <= quorum || alive < quorum || others >= quorum) continue
                                    count++
                                    for (n = 1; n <= voters[shard]; n++) {
                                        id = node[shard, n]
                                        if (id == self) continue
                                        if (!is_well(id)) blame(id, health[id] (cause[id] == "" ? "" : ", " cause[id]))
                                        else if (fault[shard, n]) blame(id, "a replica is " fault[shard, n])
                                        else if (!current[shard, n]) blame(id, "a replica lags")
                                    }
                                }
                                for (n = 1; n <= nodes; n++) why = why blamed[ids[n]]
                                print count + 0, why
                            }'
                    }
                    
                    # The last times at which stopping was unsafe, the cluster answered, and another store pod was staying.
                    unsafe=0 answered=0 staying=0 reported=
                    while :; do
                        answer=$(postino cluster status --json | needed)
                        shards=${answer%% *} why=${answer#* }
                        case $shards in
                            "")
                                unsafe=$SECONDS
                                if [ $((SECONDS - answered)) -ge "$timeout" ]; then
                                    say "stopping: the cluster does not answer"
                                    exit 0
                                fi ;;
                            0)
                                answered=$SECONDS staying=$SECONDS
                                [ $((SECONDS - unsafe)) -lt "$settle" ] || exit 0 ;;
                            *)
                                [ -n "$reported" ] || say "waiting up to $limit s: $shards shards would lose quorum without this node$why"
                                answered=$SECONDS unsafe=$SECONDS reported=yes
                                # As after `helm uninstall`, or scaling to zero. A DNS outage gives no NXDOMAIN.
                                if [[ $(nslookup "$ready" 2>&1) != *NXDOMAIN* ]]; then
                                    staying=$SECONDS
                                elif [ $((SECONDS - staying)) -ge "$timeout" ]; then
                                    say "stopping: no other store pod keeps running"
                                    exit 0
                                fi ;;
                        esac
                        if [ $SECONDS -ge "$limit" ]; then
                            say "stopping: store.quorumWaitSeconds has passed"
                            exit 0
                        fi
                        sleep 1
                    done
                  - quorum.sh
                  - "5"
                  - "7205"
                  - mail-postino-store-ready.post.svc.cluster.local.
                  - /proc/1/fd/2
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/settings
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - {name: postino-rollback, mountPath: /etc/postino/rollback, readOnly: true}
            - {name: postino-tmp, mountPath: /tmp}
            - name: admin
              mountPath: /etc/postino/admin
              readOnly: true
            - name: grpc
              mountPath: /etc/postino/grpc
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: mail-postino-store-6fdbae8fda
            items:
              - {key: store.toml, path: postino.toml}
        - {name: postino-rollback, configMap: {name: mail-postino-rollback, optional: true}}
        # No sizeLimit: exceeding it would evict the store.
        - {name: postino-tmp, emptyDir: {}}
        - name: admin
          secret:
            secretName: mail-postino-grpc-admin
            defaultMode: 0440
        - name: grpc
          secret:
            secretName: mail-postino-grpc-store
            defaultMode: 0440
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/component: store
          app.kubernetes.io/instance: mail
          app.kubernetes.io/name: postino
      spec:
        accessModes:
          - ReadWriteOnce
        resources:
          requests:
            storage: 20Gi

---
# Source: postino/templates/objects.yaml
# _cluster-init.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: mail-postino-cluster-init-4ef58d2e
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: cluster-init
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  backoffLimit: 10
  activeDeadlineSeconds: 900
  template:
    metadata:
      labels:
        app.kubernetes.io/component: cluster-init
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
    spec:
      restartPolicy: OnFailure
      serviceAccountName: mail-postino
      automountServiceAccountToken: false
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: cluster-init
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          command: [bash, /scripts/cluster-init.sh]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: FOUND
              value: "yes"
            - name: KEPT_MARK
              valueFrom: {"configMapKeyRef":{"key":"mark","name":"mail-postino-cluster","optional":true}}
            - name: MARK
              valueFrom: {"configMapKeyRef":{"key":"mark","name":"mail-postino-founded","optional":true}}
            - name: RECORDS
              value: "mail-postino-cluster mail-postino-founded"
            - name: SHARDS
              value: "64"
            - name: STORES
              value: "http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090 http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090 http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"
            - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
            - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
            - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
            - {name: POSTINO_TRUST_DOMAIN, value: postino.internal}
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 10m
              memory: 32Mi
          volumeMounts:
            - name: scripts
              mountPath: /scripts
              readOnly: true
            # Where bash keeps a here-string that no pipe holds, such as the state of 70 shards.
            - name: tmp
              mountPath: /tmp
            - name: admin
              mountPath: /etc/postino/admin
              readOnly: true
      volumes:
        - name: scripts
          configMap:
            name: mail-postino-scripts
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
        - name: admin
          secret:
            secretName: mail-postino-grpc-admin
            defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino-grpc-authority
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-grpc-authority
  issuerRef: {name: mail-postino-grpc-root, kind: Issuer, group: cert-manager.io}
  isCA: true
  commonName: mail-postino-grpc authority
  duration: 87600h
  renewBefore: 8760h
  privateKey:
    algorithm: ECDSA
    size: 256
    # With the same key, pods that have the old certificate of the authority and pods that have the new one
    # trust each other.
    rotationPolicy: Never

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino-grpc-store
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-grpc-store
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: mail-postino-grpc
  commonName: store
  # What counts.
  uris: ["spiffe://postino.internal/store"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino-grpc-routing
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-grpc-routing
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: mail-postino-grpc
  commonName: routing
  # What counts.
  uris: ["spiffe://postino.internal/routing"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino-grpc-queue
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-grpc-queue
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: mail-postino-grpc
  commonName: queue
  # What counts.
  uris: ["spiffe://postino.internal/queue"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino-grpc-ingress
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-grpc-ingress
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: mail-postino-grpc
  commonName: ingress
  # What counts.
  uris: ["spiffe://postino.internal/ingress"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino-grpc-access
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-grpc-access
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: mail-postino-grpc
  commonName: access
  # What counts.
  uris: ["spiffe://postino.internal/access"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino-grpc-admin
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-grpc-admin
  issuerRef:
    group: cert-manager.io
    kind: Issuer
    name: mail-postino-grpc
  commonName: admin
  # What counts.
  uris: ["spiffe://postino.internal/admin"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
# An authority of this release's own: it issues nothing but the certificates that its pods show each other.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: mail-postino-grpc-root
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  selfSigned: {}

---
# Source: postino/templates/objects.yaml
# _grpc.yaml
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: mail-postino-grpc
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: grpc
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  ca:
    secretName: mail-postino-grpc-authority
---
# Source: postino/templates/objects.yaml
# _workloads.yaml
# The API server's address and port differ between clusters, and some network plugins match it by no ipBlock.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    helm.sh/hook: post-rollback,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
  labels:
    app.kubernetes.io/component: workloads
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  name: mail-postino-workloads
  namespace: post
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: workloads
  policyTypes: [Egress]
  egress: [{}]

---
# Source: postino/templates/objects.yaml
# _workloads.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  annotations:
    helm.sh/hook: post-rollback,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
  labels:
    app.kubernetes.io/component: workloads
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  name: mail-postino-workloads
  namespace: post
automountServiceAccountToken: false

---
# Source: postino/templates/objects.yaml
# _check-settings.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-check-settings
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: check-settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  access.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access]
    message_memory = "192 MiB"
  
    [access.imap]
    cache = "256 MiB"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "0.0.0.0:2080"
    imap = "0.0.0.0:2143"
    imaps = "0.0.0.0:2993"
    pop3 = "0.0.0.0:2110"
    pop3s = "0.0.0.0:2995"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    names = ["imap.mail.example.org","pop3.mail.example.org","submission.mail.example.org"]
  check-settings.sh: |
    #!/usr/bin/env bash
    # Fails if a role would not start with ROLE.toml, which is beside this script. Warnings are only printed.
    # usage: check-settings.sh ROLE [PREFIX…]
    # Each PREFIX begins the name of a variable from a Secret or ConfigMap. If one is missing, a failure proves nothing.
    set -uo pipefail
    role=$1
    refuse() {
        printf '%s\n' "REFUSED: $1" "${@:2}"
        cat "${0%/*}/refused-rollback.txt" 2>/dev/null
        exit 1
    }
    version=$(postino --version)
    if [[ $version == "postino 0."[1-5].* ]]; then
        refuse "the image has $version, but this chart needs 0.6.0 or later. Use the chart and the image of one release."
    fi
    if answer=$(POSTINO_CHECK_ROLES=$role postino config check --no-files "${0%/*}/$role.toml" 2>&1); then
        printf '%s\n' "$answer" | while IFS= read -r line; do
            case $line in
                "postino: warning:"*) echo "warning: $role:${line#*warning:}" ;;
                *) echo "ok: $role: $line" ;;
            esac
        done
        exit 0
    fi
    for prefix in "${@:2}"; do
        if [ -z "$(compgen -e -- "$prefix")" ]; then
            echo "warning: $role was not checked, because a Secret or ConfigMap of its variables is missing. Without it: $answer"
            exit 0
        fi
    done
    refuse "$role would not start: $answer" \
        "Nothing has changed. Correct the value under config in your values, or roll back to another revision."
  ingress.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress]
    message_memory = "256 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "0.0.0.0:2080"
    smtp = "0.0.0.0:2525"
    submission = "0.0.0.0:2587"
    submissions = "0.0.0.0:2465"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    names = ["imap.mail.example.org","pop3.mail.example.org","submission.mail.example.org"]
  queue.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "0.0.0.0:2080"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [queue]
    local_memory = "8 MiB"
    waiting_messages = 20000
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  refused-rollback.txt: |
    A refused rollback changes nothing, but Helm may leave it pending, which blocks upgrades. This command removes its record:
      kubectl -n post delete secret -l owner=helm,name=mail,status=pending-rollback
  routing.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "0.0.0.0:2080"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing]
    cached_domains = 100000
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  store.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    trust_domain = "postino.internal"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "0.0.0.0:2080"
  
    [net]
    drain = "20s"
  
    [public]
    imap = "imap.mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "pop3.mail.example.org"
    submission = "submission.mail.example.org"
  
    [public.ports]
    account = 0
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-postino-routing.post.svc.cluster.local:2090"]
  
    [store]
    join = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
    join_unlisted = true
    shards = 64
  
    [store.database]
    block_cache = "128 MiB"
    write_buffer = "64 MiB"
  
    [store.tracking]
    refusals_size = "3640 KiB"
    size = "29120 KiB"
  
    [store_client]
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _guard.yaml
# Tells the readiness probe of the store pods with these settings that they are a repair. It outlives the command.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-rollback
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rollback
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  mail-postino-store-6fdbae8fda: "3"

---
# Source: postino/templates/objects.yaml
# _workloads.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  annotations:
    helm.sh/hook: post-rollback,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
  labels:
    app.kubernetes.io/component: workloads
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  name: mail-postino-workloads
  namespace: post
rules:
  - apiGroups: [apps]
    resources: [deployments, deployments/scale]
    resourceNames: ["mail-postino-routing","mail-postino-queue","mail-postino-ingress","mail-postino-access"]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: ["mail-postino-store"]
    verbs: [get, patch]
  # The names of a Deployment's pods are not known in advance.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, patch]

---
# Source: postino/templates/objects.yaml
# _workloads.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  annotations:
    helm.sh/hook: post-rollback,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
  labels:
    app.kubernetes.io/component: workloads
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  name: mail-postino-workloads
  namespace: post
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: mail-postino-workloads}
subjects:
  - {kind: ServiceAccount, name: mail-postino-workloads, namespace: "post"}

---
# Source: postino/templates/objects.yaml
# _check.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-postino-check
  namespace: post
  labels:
    app.kubernetes.io/component: check
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: mail-postino
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: check
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: [bash, /scripts/check.sh]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: GREETS
          value: "imap=mail-postino-imap.post.svc.cluster.local:143=*_OK pop3=mail-postino-pop3.post.svc.cluster.local:110=+OK smtp=mail-postino-smtp.post.svc.cluster.local:25=220_mail.example.org submission=mail-postino-submission.post.svc.cluster.local:587=220_mail.example.org"
        - name: STORES
          value: "http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090 http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090 http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"
        - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
        - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
        - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
        - {name: POSTINO_TRUST_DOMAIN, value: postino.internal}
      resources:
        limits:
          memory: 128Mi
        requests:
          cpu: 10m
          memory: 32Mi
      volumeMounts:
        - name: scripts
          mountPath: /scripts
          readOnly: true
        # Where bash keeps a here-string that no pipe holds, such as the state of 70 shards.
        - name: tmp
          mountPath: /tmp
        - name: admin
          mountPath: /etc/postino/admin
          readOnly: true
  volumes:
    - name: scripts
      configMap:
        name: mail-postino-scripts
    - name: tmp
      emptyDir:
        sizeLimit: 64Mi
    - name: admin
      secret:
        secretName: mail-postino-grpc-admin
        defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _check-settings.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-postino-check-settings
  namespace: post
  labels:
    app.kubernetes.io/component: check-settings
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    helm.sh/hook-weight: "-1"
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: default
  automountServiceAccountToken: false
  dnsConfig:
    options:
    - name: ndots
      value: "3"
  enableServiceLinks: false
  securityContext:
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 10001
    runAsNonRoot: true
    runAsUser: 10001
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: store
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","store"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POSTINO__LISTEN__ADMIN
          value: $(POD_IP):2090
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POSTINO__GRPC__ADVERTISE
          value: $(POD_NAME).mail-postino-store.post.svc.cluster.local:2090
        - name: POSTINO__STORE__ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: POSTINO_CERTIFICATE
          value: /etc/postino/admin/tls.crt
        - name: POSTINO_KEY
          value: /etc/postino/admin/tls.key
        - name: POSTINO_AUTHORITIES
          value: /etc/postino/admin/ca.crt
        - name: POSTINO_TRUST_DOMAIN
          value: postino.internal
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: routing
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","routing"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POSTINO__LISTEN__ADMIN
          value: $(POD_IP):2090
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: queue
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","queue"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POSTINO__LISTEN__ADMIN
          value: $(POD_IP):2090
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: ingress
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","ingress"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: access
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","access"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
  volumes:
    - {name: settings, configMap: {name: mail-postino-check-settings}}

---
# Source: postino/templates/objects.yaml
# _guard.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-postino-guard-rollback
  namespace: post
  labels:
    app.kubernetes.io/component: check
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: mail-postino
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: guard
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command:
        - bash
        - -c
        - |
          #!/usr/bin/env bash
          # What `helm upgrade` and `helm rollback` run before they change anything: refuses what would harm the
          # cluster. It is the build of the revision that is to come, and knows its settings.
          #
          # STORES   the gRPC endpoints of that revision's stores, separated by spaces
          # BACK     yes: it is an earlier revision. That is often the repair, so only a known harm stops it.
          # REPAIR   the number of the next revision. A refused upgrade uses up its own.
          # REFUSED_ROLLBACK  what to print after refusing a rollback
          # WHEN_SCALED  Delete: a store pod that is removed loses its volume
          # PATIENCE seconds for a store to answer, and again for the cluster to get well: leads move, and machines are busy [60]
          set -uo pipefail
          refuse() {
              echo "REFUSED: $*"
              if [ "${BACK:-}" = yes ]; then
                  echo "${REFUSED_ROLLBACK:-}"
              elif (BACK=yes WHEN_SCALED='' refuse_known_harm) >/dev/null; then
                  echo "If this upgrade is the repair, repeat it with --set store.repairRevision=${REPAIR:?}"
              fi
              exit 1
          }
          
          # shellcheck source=charts/postino/files/member.sh
          # shellcheck shell=bash
          # Sets "member" to the first of STORES that belongs to a cluster, or to nothing. A standby is no member.
          # Also sets "answer" to the last answer, and "silent" to the error of a store that did not answer.
          #
          # Without a member, it retries for up to PATIENCE seconds:
          #   --wait-for-answers  until all stores answer: a network policy may reject a new pod at first
          #   --wait-for-cluster  also after that
          find_member() {
              local store
              while :; do
                  member='' silent=''
                  for store in ${STORES:?}; do
                      if ! answer=$(postino cluster status --json --endpoint "$store" 2>&1); then
                          silent="$store does not answer: $answer"
                      elif [[ $answer == *'"cluster": "'[!\"]* ]]; then
                          # shellcheck disable=SC2034 # The caller reads it.
                          member=$store
                          return 0
                      fi
                  done
                  [ -n "$silent" ] || [ "$1" = --wait-for-cluster ] || return 0
                  [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
                  sleep 1
              done
          }
          
          # Pods that are taken away take their votes with them. "answer" is that of `upgrade check --json`.
          check_members() {
              for node in $(awk '$1 == "\"endpoint\":" { gsub(/[",]/, "", $2); print $2 }' <<<"$answer"); do
                  [[ " $STORES " == *" $node "* ]] ||
                      refuse "$node would be removed, but is a member of the cluster. First run postino cluster drain and postino cluster remove for its node"
              done
              echo "ok: the cluster is ready for this revision"
          }
          
          upgrade() {
              find_member --wait-for-answers
              if [ -z "$member" ]; then
                  [ -z "$silent" ] || refuse "no member of the cluster answers; $silent"
                  echo "ok: there is no cluster yet"
                  return
              fi
              # The templates miss this if the image is named by its digest.
              if [[ $(postino upgrade check --json --endpoint "$member" 2>/dev/null) == *'"version": "0.'[1-5].* ]]; then
                  echo "REFUSED: a rolling upgrade needs 0.6.0 or later on every store. Take a backup, and stop all pods first:"
                  echo "see \"Upgrade without rolling\" in deploy/reference/helm.md."
                  exit 1
              fi
              SECONDS=0
              until answer=$(postino upgrade check --json --endpoint "$member" 2>/dev/null); do
                  if [ $SECONDS -ge "${PATIENCE:-60}" ]; then
                      why="the cluster is not ready for this revision"$'\n'"$(postino upgrade check --endpoint "$member" 2>&1)"
                      [[ $answer == *'below feature level'* ]] || refuse "$why"
                      # No repair: the first new store would never get ready.
                      echo "REFUSED: $why"
                      exit 1
                  fi
                  sleep 1
              done
              check_members
          }
          
          refuse_known_harm() {
              read -r -a arguments <<<"${STORES:?}"
              [ "${WHEN_SCALED:-}" != Delete ] || arguments+=(--require-quorum)
              postino upgrade check-rollback "${arguments[@]}" 2>&1 || refuse "this rollback could harm the cluster"
          }
          
          if [ "${BACK:-}" = yes ]; then
              refuse_known_harm
          else
              upgrade
          fi
          
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: BACK
          value: "yes"
        - name: REFUSED_ROLLBACK
          value: "A refused rollback changes nothing, but Helm may leave it pending, which blocks upgrades. This command removes its record:\n  kubectl -n post delete secret -l owner=helm,name=mail,status=pending-rollback"
        - name: REPAIR
          value: "2"
        - name: STORES
          value: "http://mail-postino-store-0.mail-postino-store.post.svc.cluster.local:2090 http://mail-postino-store-1.mail-postino-store.post.svc.cluster.local:2090 http://mail-postino-store-2.mail-postino-store.post.svc.cluster.local:2090"
        - name: WHEN_SCALED
          value: "Retain"
        - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
        - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
        - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
        - {name: POSTINO_TRUST_DOMAIN, value: postino.internal}
      resources:
        limits:
          memory: 128Mi
        requests:
          cpu: 10m
          memory: 32Mi
      volumeMounts:
        # Where bash keeps a here-string that no pipe holds, such as the state of 70 shards.
        - name: tmp
          mountPath: /tmp
        - name: admin
          mountPath: /etc/postino/admin
          readOnly: true
  volumes:
    - name: tmp
      emptyDir:
        sizeLimit: 64Mi
    - name: admin
      secret:
        secretName: mail-postino-grpc-admin
        defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _workloads.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-postino-workloads-post-rollback
  namespace: post
  labels:
    app.kubernetes.io/component: workloads
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: mail-postino-workloads
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: workloads
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command:
        - bash
        - -c
        - 'postino workloads-hook "$@" || echo "warning: $ADVICE"'
        - workloads-hook
      args:
        - --refresh=app.kubernetes.io/component in (store,routing,queue,ingress,access),app.kubernetes.io/instance=mail,app.kubernetes.io/name=postino
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - {name: ADVICE, value: "an autoscaled tier may have another number of pods until its autoscaler acts, and a new log filter or sampling rate may take 90 seconds"}
        - {name: ACCOUNT, value: /account}
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: account, mountPath: /account, readOnly: true}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - name: account
      projected:
        sources:
          - serviceAccountToken: {path: token, expirationSeconds: 600}
          - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
          - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
    - {name: tmp, emptyDir: {sizeLimit: 64Mi}}

---
# Source: postino/templates/objects.yaml
# _workloads.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-postino-workloads-pre-rollback
  namespace: post
  labels:
    app.kubernetes.io/component: workloads
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: mail-postino-workloads
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: workloads
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command:
        - bash
        - -c
        - postino workloads-hook "$@" || { echo "REFUSED. $ADVICE"; exit 1; }
        - workloads-hook
      args:
        - --disown=statefulsets/mail-postino-store
        - --disown=deployments/mail-postino-routing
        - --disown=deployments/mail-postino-queue
        - --disown=deployments/mail-postino-ingress
        - --disown=deployments/mail-postino-access
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - {name: ADVICE, value: "A refused rollback changes nothing, but Helm may leave it pending, which blocks upgrades. This command removes its record:\n  kubectl -n post delete secret -l owner=helm,name=mail,status=pending-rollback\nThe other checks have passed. To roll back without this hook, then run:\n  helm -n post rollback mail 1 --no-hooks --force-conflicts"}
        - {name: ACCOUNT, value: /account}
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: account, mountPath: /account, readOnly: true}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - name: account
      projected:
        sources:
          - serviceAccountToken: {path: token, expirationSeconds: 600}
          - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
          - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
    - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
