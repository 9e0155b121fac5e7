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
    - from:
      - namespaceSelector: {}
      - ipBlock:
          cidr: 10.244.0.0/16
      ports:
      - port: 2480
        protocol: TCP
    - from:
      - ipBlock:
          cidr: 198.51.100.0/24
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: check
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2110
        protocol: TCP
      - port: 2143
        protocol: TCP
      - port: 2190
        protocol: TCP
      - port: 2443
        protocol: TCP
      - port: 2993
        protocol: TCP
      - port: 2995
        protocol: TCP
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2143
        protocol: TCP
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2993
        protocol: TCP
    - from:
      - podSelector:
          matchLabels:
            app: bastion
      ports:
      - port: 2481
        protocol: TCP
    - from:
      - namespaceSelector: {}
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
            app.kubernetes.io/component: ingress
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 4317
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: jaeger
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 11334
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: rspamd
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 443
        protocol: TCP
      to:
      - ipBlock:
          cidr: 0.0.0.0/0
          except:
          - 10.0.0.0/8
      - ipBlock:
          cidr: ::/0
          except:
          - fd00::/8

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-backup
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
      app.kubernetes.io/component: backup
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
      - port: 2190
        protocol: TCP
      - port: 2443
        protocol: TCP
      - port: 2480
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
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: access
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2090
        protocol: TCP
    - from:
      - ipBlock:
          cidr: 198.51.100.0/24
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: check
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2465
        protocol: TCP
      - port: 2525
        protocol: TCP
      - port: 2587
        protocol: TCP
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2587
        protocol: TCP
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 2465
        protocol: TCP
    - from:
      - namespaceSelector: {}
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
    - ports:
      - port: 4317
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: jaeger
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 11333
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: rspamd
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 8443
        protocol: TCP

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
    - from:
      - namespaceSelector: {}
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
      - port: 4317
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: jaeger
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 25
        protocol: TCP
      to:
      - ipBlock:
          cidr: 0.0.0.0/0
          except:
          - 10.0.0.0/8
      - ipBlock:
          cidr: ::/0
          except:
          - fd00::/8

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
    - from:
      - namespaceSelector: {}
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
      - port: 2090
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 4317
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: jaeger
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 443
        protocol: TCP
      to:
      - ipBlock:
          cidr: 0.0.0.0/0
          except:
          - 10.0.0.0/8
      - ipBlock:
          cidr: ::/0
          except:
          - fd00::/8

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
            app.kubernetes.io/component: backup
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
      - namespaceSelector: {}
      ports:
      - port: 2080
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
    - ports:
      - port: 4317
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: jaeger
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-rspamd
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
      app.kubernetes.io/component: rspamd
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
      ports:
      - port: 11334
        protocol: TCP
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: ingress
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 11333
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
      - port: 6379
        protocol: TCP
      to:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: valkey
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
    - ports:
      - port: 443
        protocol: TCP
      - port: 11335
        protocol: UDP
      - port: 11335
        protocol: TCP
      to:
      - ipBlock:
          cidr: 0.0.0.0/0
          except:
          - 10.0.0.0/8
      - ipBlock:
          cidr: ::/0
          except:
          - fd00::/8

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-valkey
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
      app.kubernetes.io/component: valkey
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
      - podSelector:
          matchLabels:
            app.kubernetes.io/component: rspamd
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
      ports:
      - port: 6379
        protocol: TCP

---
# Source: postino/templates/objects.yaml
# _networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mail-postino-jaeger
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
      app.kubernetes.io/component: jaeger
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  policyTypes: [Ingress, Egress]
  # The user interface is reached by kubectl port-forward, which comes from the node.
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: mail
              app.kubernetes.io/name: postino
      ports:
        - {protocol: TCP, port: 4317}
    - from:
        - namespaceSelector: {}
      ports:
        - {protocol: TCP, port: 8889}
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
      - port: 9090
        protocol: TCP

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
# _rspamd.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mail-postino-rspamd
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rspamd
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
      app.kubernetes.io/component: rspamd

---
# Source: postino/templates/objects.yaml
# _serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: postman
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
    example.org/role: mail
automountServiceAccountToken: false

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-store-53b02ee17f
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
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    join = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
    join_unlisted = true
    message_limit = "100 MiB"
    quota_size = "10 GiB"
    shards = 64
  
    [store.database]
    block_cache = "256 MiB"
    reserve = "5242880 KiB"
    write_buffer = "64 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store.tracking]
    refusals_size = "91022 KiB"
    size = "728176 KiB"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-routing-a07bfb5692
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
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    cached_domains = 100000
    own_addresses = ["192.0.2.25"]
    postmaster = "postmaster@example.org"
  
    [routing_client]
    call_timeout = "25s"
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-queue-53cbe40125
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
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
    local_memory = "8 MiB"
    waiting_messages = 20000
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-ingress-f38430b6e0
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
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
    message_memory = "256 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "[::]:2080"
    smtp = "[::]:2525"
    submission = "[::]:2587"
    submissions = "[::]:2465"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-access-9ff3125e1b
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
    cache = "158 MiB"
  
    [access.rates]
    exempt = []
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [ingress_client]
    endpoints = ["http://mail-postino-submit.post.svc.cluster.example:2090"]
  
    [jmap]
    index_memory = "158 MiB"
  
    [listen]
    account = "[::]:2443"
    admin = "off"
    console = "[::]:2481"
    http = "[::]:2080"
    imap = "[::]:2143"
    imaps = "[::]:2993"
    managesieve = "[::]:2190"
    pop3 = "[::]:2110"
    pop3s = "[::]:2995"
    web = "[::]:2480"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"
  
    [web]
    hostname = "web.mail.example.org"
    imap_hostname = "mail.example.org"
    pop3_hostname = "mail.example.org"
    proxies = ["10.244.0.0/16"]
    submission_hostname = "mail.example.org"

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
    postino/store-replicas: "5"
    postino/tracking-percent: "10"
    postino/reserve-percent: "1"
    postino/grpc: spiffe://mail.example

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
# _monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-dashboard
  namespace: post
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    grafana_dashboard: "1"
    helm.sh/chart: postino-0.7.0
data:
  postino.json: |
    {
      "uid": "postino",
      "title": "Postino: overview",
      "tags": ["postino"],
      "schemaVersion": 38,
      "editable": false,
      "graphTooltip": 1,
      "refresh": "30s",
      "time": {"from": "now-3h", "to": "now"},
      "links": [{"type": "dashboards", "title": "Postino", "tags": ["postino"], "keepTime": true, "includeVars": true}],
      "templating": {
        "list": [
          {"name": "datasource", "type": "datasource", "query": "prometheus"},
          {"name": "namespace", "type": "query", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": {"query": "label_values(postino_build_info, namespace)", "refId": "namespace"}, "refresh": 2, "includeAll": true, "allValue": ".*", "current": {"text": "All", "value": "$__all"}},
          {"name": "release", "type": "query", "description": "The prefix of the pod names. All includes processes outside Kubernetes", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": {"query": "label_values(postino_build_info{namespace=~\"$namespace\"}, pod)", "refId": "release"}, "regex": "/(.+)-(?:store|routing|queue|ingress|access)-/", "refresh": 2, "includeAll": true, "allValue": ".*|", "current": {"text": "All", "value": "$__all"}}
        ]
      },
      "panels": [
        {"id": 1, "type": "stat", "title": "Not ready", "gridPos": {"x": 0, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Processes that are unreachable or not ready", "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "count(postino_ready{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} == 0 or up{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} == 0 and on (instance) last_over_time(postino_build_info{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[1h])) or vector(0)"}]},
        {"id": 2, "type": "stat", "title": "Shards without a leader", "gridPos": {"x": 4, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_store_shards_leaderless{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 3, "type": "stat", "title": "Under-replicated shards", "gridPos": {"x": 8, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "yellow", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_store_shards_under_replicated{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 4, "type": "stat", "title": "Messages in the queue", "gridPos": {"x": 12, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "sum(postino_store_queue_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 5, "type": "stat", "title": "Longest overdue", "gridPos": {"x": 16, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Excludes messages for paused sites", "fieldConfig": {"defaults": {"unit": "s", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "yellow", "value": 300}, {"color": "red", "value": 900}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_queue_overdue_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}) or max(postino_store_queue_overdue_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 6, "type": "stat", "title": "Least free disk", "gridPos": {"x": 20, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Among the store volumes", "fieldConfig": {"defaults": {"unit": "percentunit", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "yellow", "value": 0.05}, {"color": "green", "value": 0.15}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "min(postino_store_disk_free_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} / postino_store_disk_size_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 7, "type": "row", "title": "Incoming messages: rate, errors, duration", "gridPos": {"x": 0, "y": 4, "w": 24, "h": 1}},
        {"id": 8, "type": "timeseries", "title": "Messages by outcome", "gridPos": {"x": 0, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_ingress_letters_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 9, "type": "timeseries", "title": "Replies by class", "gridPos": {"x": 8, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "4xx: temporary; 5xx: permanent", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{class}}", "expr": "sum by (class) (rate(postino_ingress_replies_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 10, "type": "timeseries", "title": "Reply latency after DATA", "gridPos": {"x": 16, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "median", "expr": "histogram_quantile(0.5, sum by (le) (rate(postino_ingress_acceptance_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "B", "legendFormat": "95 %", "expr": "histogram_quantile(0.95, sum by (le) (rate(postino_ingress_acceptance_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "C", "legendFormat": "99 %", "expr": "histogram_quantile(0.99, sum by (le) (rate(postino_ingress_acceptance_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 11, "type": "timeseries", "title": "Recipients by outcome", "gridPos": {"x": 0, "y": 13, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_ingress_recipients_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 12, "type": "timeseries", "title": "Bytes accepted", "gridPos": {"x": 8, "y": 13, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "all pods", "expr": "sum(rate(postino_ingress_accepted_bytes_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 13, "type": "timeseries", "title": "SMTP commands, 95 %", "gridPos": {"x": 16, "y": 13, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Only commands that call other services", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{command}}", "expr": "histogram_quantile(0.95, sum by (command, le) (rate(postino_ingress_command_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 14, "type": "row", "title": "Delivery", "gridPos": {"x": 0, "y": 21, "w": 24, "h": 1}},
        {"id": 15, "type": "timeseries", "title": "Recipient attempts by outcome", "gridPos": {"x": 0, "y": 22, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}, {"matcher": {"id": "byRegexp", "options": "/^local/"}, "properties": [{"id": "custom.lineStyle", "value": {"fill": "dash", "dash": [6, 6]}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{to}}: {{outcome}}", "expr": "sum by (to, outcome) (rate(postino_queue_attempts_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 16, "type": "timeseries", "title": "From MAIL to delivery", "gridPos": {"x": 8, "y": 22, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{to}}: median", "expr": "histogram_quantile(0.5, sum by (to, le) (rate(postino_queue_delivery_delay_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "B", "legendFormat": "{{to}}: 95 %", "expr": "histogram_quantile(0.95, sum by (to, le) (rate(postino_queue_delivery_delay_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 17, "type": "timeseries", "title": "Messages in the queue", "gridPos": {"x": 16, "y": 22, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "all", "expr": "sum(postino_store_queue_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"},
            {"refId": "B", "legendFormat": "due", "expr": "sum(postino_store_queue_due_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 18, "type": "row", "title": "Mailboxes: rate, errors, duration", "gridPos": {"x": 0, "y": 30, "w": 24, "h": 1}},
        {"id": 19, "type": "timeseries", "title": "IMAP commands by result", "gridPos": {"x": 0, "y": 31, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "FAILED: a store error", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{result}}", "expr": "sum by (result) (rate(postino_access_imap_commands_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 20, "type": "timeseries", "title": "IMAP commands, 95 %", "gridPos": {"x": 8, "y": 31, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Excludes logins, which are delayed after a wrong password", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{command}}", "expr": "histogram_quantile(0.95, sum by (command, le) (rate(postino_access_imap_command_duration_seconds_bucket{command!~\"LOGIN|AUTHENTICATE\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 21, "type": "timeseries", "title": "IMAP commands by name", "gridPos": {"x": 16, "y": 31, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{command}}", "expr": "sum by (command) (rate(postino_access_imap_commands_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 22, "type": "timeseries", "title": "POP3 and account page by outcome", "gridPos": {"x": 0, "y": 39, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{work}}: {{outcome}}", "expr": "sum by (work, outcome) (rate(postino_access_pop3_requests_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"},
            {"refId": "B", "legendFormat": "page, {{request}}: {{outcome}}", "expr": "sum by (request, outcome) (rate(postino_access_page_requests_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 23, "type": "timeseries", "title": "Logins by result", "gridPos": {"x": 8, "y": 39, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "SMTP {{outcome}}", "expr": "sum by (outcome) (rate(postino_ingress_logins_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"},
            {"refId": "B", "legendFormat": "IMAP {{result}}", "expr": "sum by (result) (rate(postino_access_imap_logins_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"},
            {"refId": "C", "legendFormat": "POP3 {{result}}", "expr": "sum by (result) (rate(postino_access_pop3_logins_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 24, "type": "timeseries", "title": "Open sessions", "gridPos": {"x": 16, "y": 39, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "By listener", "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{listener}}", "expr": "sum by (listener) ({__name__=~\"postino_(ingress|access_imap|access_pop3|access_page|access_web)_sessions\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 25, "type": "row", "title": "gRPC: rate, errors, duration", "gridPos": {"x": 0, "y": 47, "w": 24, "h": 1}},
        {"id": 26, "type": "timeseries", "title": "Calls", "gridPos": {"x": 0, "y": 48, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{service}}", "expr": "label_replace(sum by (service) (rate(postino_grpc_requests_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])), \"service\", \"$1\", \"service\", \".*[.](.*)\")"}]},
        {"id": 27, "type": "timeseries", "title": "Failed calls by method", "gridPos": {"x": 8, "y": 48, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{method}}: {{code}}", "expr": "sum by (method, code) (rate(postino_grpc_requests_total{code=~\"INTERNAL|UNKNOWN|DATA_LOSS|DEADLINE_EXCEEDED|UNAVAILABLE\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) > 0"}]},
        {"id": 28, "type": "timeseries", "title": "Calls, 95 %", "gridPos": {"x": 16, "y": 48, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{service}}", "expr": "label_replace(histogram_quantile(0.95, sum by (service, le) (rate(postino_grpc_request_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))), \"service\", \"$1\", \"service\", \".*[.](.*)\")", "exemplar": true}]},
        {"id": 29, "type": "row", "title": "Processes", "gridPos": {"x": 0, "y": 56, "w": 24, "h": 1}},
        {"id": 30, "type": "timeseries", "title": "CPU usage", "gridPos": {"x": 0, "y": 57, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "rate(process_cpu_seconds_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]) and on (instance) postino_build_info{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 31, "type": "timeseries", "title": "Memory", "gridPos": {"x": 8, "y": 57, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "process_resident_memory_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} and on (instance) postino_build_info{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 32, "type": "timeseries", "title": "Rejected connections", "gridPos": {"x": 16, "y": 57, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{listener}}: {{reason}}", "expr": "sum by (listener, reason) (rate({__name__=~\"postino_(ingress|access_imap|access_pop3|access_page|access_web)_connections_rejected_total\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) > 0"}]},
        {"id": 33, "type": "timeseries", "title": "Sessions, % of limit", "gridPos": {"x": 0, "y": 65, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "The busiest process, by listener", "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{listener}}", "expr": "max by (listener) ({__name__=~\"postino_(ingress|access_imap|access_pop3|access_page|access_web)_sessions\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} / {__name__=~\"postino_(ingress|access_imap|access_pop3|access_page|access_web)_sessions_limit\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 34, "type": "timeseries", "title": "Concurrent password checks, % of limit", "gridPos": {"x": 8, "y": 65, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_password_hashes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} / postino_password_hashes_limit{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 35, "type": "timeseries", "title": "Logins waiting for a password check", "gridPos": {"x": 16, "y": 65, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_password_hashes_waiting{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 36, "type": "row", "title": "Authentication, filtering and transport security", "gridPos": {"x": 0, "y": 73, "w": 24, "h": 1}},
        {"id": 37, "type": "timeseries", "title": "DMARC actions", "gridPos": {"x": 0, "y": 74, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "recorded: enforcement would have quarantined, deferred or refused the message", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{action}}", "expr": "sum by (action) (rate(postino_ingress_dmarc_actions_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 38, "type": "timeseries", "title": "Spam checks by result", "gridPos": {"x": 8, "y": 74, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{check}}: {{result}}", "expr": "sum by (check, result) (rate(postino_ingress_spam_checks_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 39, "type": "timeseries", "title": "Spam checks, 95 %", "gridPos": {"x": 16, "y": 74, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{check}}", "expr": "histogram_quantile(0.95, sum by (check, le) (rate(postino_ingress_spam_check_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 40, "type": "timeseries", "title": "DNS list lookups", "gridPos": {"x": 0, "y": 82, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{list}}: {{result}}", "expr": "sum by (list, result) (rate(postino_ingress_dns_list_lookups_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 41, "type": "timeseries", "title": "DKIM signing", "gridPos": {"x": 8, "y": 82, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_queue_dkim_signings_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 42, "type": "timeseries", "title": "Connections with required TLS", "gridPos": {"x": 16, "y": 82, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "By TLS policy, or to a smart host", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0, "noValue": "None"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{policy}}: {{outcome}}", "expr": "sum by (policy, outcome) (rate(postino_queue_secured_connections_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]}
      ]
    }
    
  queue.json: |
    {
      "uid": "postino-queue",
      "title": "Postino: queue",
      "tags": ["postino"],
      "schemaVersion": 38,
      "editable": false,
      "graphTooltip": 1,
      "refresh": "30s",
      "time": {"from": "now-3h", "to": "now"},
      "links": [{"type": "dashboards", "title": "Postino", "tags": ["postino"], "keepTime": true, "includeVars": true}],
      "templating": {
        "list": [
          {"name": "datasource", "type": "datasource", "query": "prometheus"},
          {"name": "namespace", "type": "query", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": {"query": "label_values(postino_build_info, namespace)", "refId": "namespace"}, "refresh": 2, "includeAll": true, "allValue": ".*", "current": {"text": "All", "value": "$__all"}},
          {"name": "release", "type": "query", "description": "The prefix of the pod names. All includes processes outside Kubernetes", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": {"query": "label_values(postino_build_info{namespace=~\"$namespace\"}, pod)", "refId": "release"}, "regex": "/(.+)-(?:store|routing|queue|ingress|access)-/", "refresh": 2, "includeAll": true, "allValue": ".*|", "current": {"text": "All", "value": "$__all"}}
        ]
      },
      "panels": [
        {"id": 1, "type": "stat", "title": "Messages", "gridPos": {"x": 0, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "sum(postino_store_queue_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 2, "type": "stat", "title": "Due", "gridPos": {"x": 4, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Includes messages for paused sites", "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "sum(postino_store_queue_due_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 3, "type": "stat", "title": "Longest overdue", "gridPos": {"x": 8, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Excludes messages for paused sites", "fieldConfig": {"defaults": {"unit": "s", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "yellow", "value": 300}, {"color": "red", "value": 900}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_queue_overdue_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}) or max(postino_store_queue_overdue_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 4, "type": "stat", "title": "Oldest message", "gridPos": {"x": 12, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_store_queue_oldest_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 5, "type": "stat", "title": "Paused sites", "gridPos": {"x": 16, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "All their hosts failed at the last attempt", "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "yellow", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "sum(postino_queue_sites_paused{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 6, "type": "stat", "title": "Shards without a queue process", "gridPos": {"x": 20, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Their messages are not delivered", "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "sum(clamp_min(sum by (namespace) (postino_store_groups_leading{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}) - 1 - (sum by (namespace) (postino_queue_shards{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}) or 0 * sum by (namespace) (postino_store_groups_leading{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})), 0))"}]},
        {"id": 7, "type": "row", "title": "Attempts: rate, errors, duration", "gridPos": {"x": 0, "y": 4, "w": 24, "h": 1}},
        {"id": 8, "type": "timeseries", "title": "Recipient attempts by outcome", "gridPos": {"x": 0, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}, {"matcher": {"id": "byRegexp", "options": "/^local/"}, "properties": [{"id": "custom.lineStyle", "value": {"fill": "dash", "dash": [6, 6]}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{to}}: {{outcome}}", "expr": "sum by (to, outcome) (rate(postino_queue_attempts_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 9, "type": "timeseries", "title": "Attempt duration, 95 %", "gridPos": {"x": 8, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Includes the wait for a site", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{to}}", "expr": "histogram_quantile(0.95, sum by (to, le) (rate(postino_queue_attempt_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 10, "type": "timeseries", "title": "From MAIL to delivery", "gridPos": {"x": 16, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{to}}: median", "expr": "histogram_quantile(0.5, sum by (to, le) (rate(postino_queue_delivery_delay_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "B", "legendFormat": "{{to}}: 95 %", "expr": "histogram_quantile(0.95, sum by (to, le) (rate(postino_queue_delivery_delay_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "C", "legendFormat": "{{to}}: 99 %", "expr": "histogram_quantile(0.99, sum by (to, le) (rate(postino_queue_delivery_delay_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 26, "type": "row", "title": "Delivery objective", "gridPos": {"x": 0, "y": 13, "w": 24, "h": 1}},
        {"id": 27, "type": "timeseries", "title": "Late deliveries", "gridPos": {"x": 0, "y": 14, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Their own delay exceeded objective.own_delay", "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "late", "expr": "sum(rate(postino_deliveries_total{result=\"late\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) / sum(rate(postino_deliveries_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"},
            {"refId": "B", "legendFormat": "allowed", "expr": "1 - max(postino_delivery_objective_ratio{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 28, "type": "timeseries", "title": "Own delay, 99 %", "gridPos": {"x": 6, "y": 14, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Excludes clients, DNS, remote sites, retries and holds", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{to}}", "expr": "histogram_quantile(0.99, sum by (to, le) (rate(postino_delivery_own_delay_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "B", "legendFormat": "objective", "expr": "max(postino_delivery_objective_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 29, "type": "timeseries", "title": "Own delay by step", "gridPos": {"x": 12, "y": 14, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Mean per delivery", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{step}}", "expr": "sum by (step) (rate(postino_delivery_step_seconds_total{own=\"true\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) / scalar(sum(rate(postino_deliveries_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))"}]},
        {"id": 30, "type": "timeseries", "title": "Other delay by step", "gridPos": {"x": 18, "y": 14, "w": 6, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Mean per delivery. It does not count against the objective", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{step}}", "expr": "sum by (step) (rate(postino_delivery_step_seconds_total{own=\"false\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) / scalar(sum(rate(postino_deliveries_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))"}]},
        {"id": 11, "type": "row", "title": "Sites", "gridPos": {"x": 0, "y": 22, "w": 24, "h": 1}},
        {"id": 12, "type": "timeseries", "title": "Delivered, by site", "gridPos": {"x": 0, "y": 23, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Top ten", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{site}}", "expr": "sum by (site) (rate(postino_queue_site_recipients_total{outcome=\"delivered\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) and topk(10, sum by (site) (increase(postino_queue_site_recipients_total{outcome=\"delivered\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__range] @ end())) > 0)"}]},
        {"id": 13, "type": "timeseries", "title": "Not delivered, by site", "gridPos": {"x": 8, "y": 23, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Top ten", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{site}}: {{outcome}}", "expr": "sum by (site, outcome) (rate(postino_queue_site_recipients_total{outcome!=\"delivered\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) and topk(10, sum by (site, outcome) (increase(postino_queue_site_recipients_total{outcome!=\"delivered\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__range] @ end())) > 0)"}]},
        {"id": 31, "type": "timeseries", "title": "Delay by site, 95 %", "gridPos": {"x": 16, "y": 23, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "The ten sites with the most deliveries", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{site}}", "expr": "histogram_quantile(0.95, sum by (site, le) (rate(postino_queue_site_delay_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))) and topk(10, sum by (site) (increase(postino_queue_site_delay_seconds_count{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__range] @ end())) > 0)", "exemplar": true}]},
        {"id": 32, "type": "row", "title": "Customers", "gridPos": {"x": 0, "y": 31, "w": 24, "h": 1}},
        {"id": 33, "type": "timeseries", "title": "Recipients accepted, by customer", "gridPos": {"x": 0, "y": 32, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Top ten senders", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{customer}}", "expr": "sum by (customer) (rate(postino_ingress_customer_recipients_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) and topk(10, sum by (customer) (increase(postino_ingress_customer_recipients_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__range] @ end())) > 0)"}]},
        {"id": 34, "type": "timeseries", "title": "Not delivered, by customer", "gridPos": {"x": 12, "y": 32, "w": 12, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Top ten senders", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{customer}}: {{outcome}}", "expr": "sum by (customer, outcome) (rate(postino_queue_customer_recipients_total{outcome!=\"delivered\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])) and topk(10, sum by (customer, outcome) (increase(postino_queue_customer_recipients_total{outcome!=\"delivered\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__range] @ end())) > 0)"}]},
        {"id": 14, "type": "row", "title": "Use, saturation, errors", "gridPos": {"x": 0, "y": 40, "w": 24, "h": 1}},
        {"id": 15, "type": "timeseries", "title": "Messages in the queue", "gridPos": {"x": 0, "y": 41, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "all", "expr": "sum(postino_store_queue_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"},
            {"refId": "B", "legendFormat": "due", "expr": "sum(postino_store_queue_due_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 16, "type": "timeseries", "title": "Active messages, % of limit", "gridPos": {"x": 8, "y": 41, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_queue_active_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} / postino_queue_active_letters_limit{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 17, "type": "timeseries", "title": "Active deliveries, % of limit", "gridPos": {"x": 16, "y": 41, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_queue_deliveries_open{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} / postino_queue_deliveries_limit{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 18, "type": "timeseries", "title": "Messages waiting in memory", "gridPos": {"x": 0, "y": 49, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "not yet due", "expr": "sum(postino_queue_waiting_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"},
            {"refId": "B", "legendFormat": "waiting for a site", "expr": "sum(postino_queue_site_waiting_letters{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 19, "type": "timeseries", "title": "SMTP connections opened", "gridPos": {"x": 8, "y": 49, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_queue_connections_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 20, "type": "timeseries", "title": "Sites", "gridPos": {"x": 16, "y": 49, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "recently used", "expr": "sum(postino_queue_sites{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"},
            {"refId": "B", "legendFormat": "paused", "expr": "sum(postino_queue_sites_paused{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 21, "type": "timeseries", "title": "Delivery status notifications", "gridPos": {"x": 0, "y": 57, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_queue_notifications_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 22, "type": "timeseries", "title": "DNS lookups", "gridPos": {"x": 8, "y": 57, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_routing_dns_lookups_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 23, "type": "timeseries", "title": "DNS latency", "gridPos": {"x": 16, "y": 57, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "median", "expr": "histogram_quantile(0.5, sum by (le) (rate(postino_routing_dns_lookup_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "B", "legendFormat": "95 %", "expr": "histogram_quantile(0.95, sum by (le) (rate(postino_routing_dns_lookup_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 24, "type": "timeseries", "title": "Route lookups", "gridPos": {"x": 0, "y": 65, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_routing_plans_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 25, "type": "timeseries", "title": "Recipients resolved", "gridPos": {"x": 8, "y": 65, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": [{"matcher": {"id": "byRegexp", "options": "/accepted|delivered|OK|2xx|hosts|found|ready/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "green"}}]}, {"matcher": {"id": "byRegexp", "options": "/temporary|4xx|NO$/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "orange"}}]}, {"matcher": {"id": "byRegexp", "options": "/permanent|5xx|BAD|FAILED|failed/"}, "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]},
          "targets": [
            {"refId": "A", "legendFormat": "{{outcome}}", "expr": "sum by (outcome) (rate(postino_routing_resolves_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]}
      ]
    }
    
  store.json: |
    {
      "uid": "postino-store",
      "title": "Postino: store",
      "tags": ["postino"],
      "schemaVersion": 38,
      "editable": false,
      "graphTooltip": 1,
      "refresh": "30s",
      "time": {"from": "now-3h", "to": "now"},
      "links": [{"type": "dashboards", "title": "Postino", "tags": ["postino"], "keepTime": true, "includeVars": true}],
      "templating": {
        "list": [
          {"name": "datasource", "type": "datasource", "query": "prometheus"},
          {"name": "namespace", "type": "query", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": {"query": "label_values(postino_build_info, namespace)", "refId": "namespace"}, "refresh": 2, "includeAll": true, "allValue": ".*", "current": {"text": "All", "value": "$__all"}},
          {"name": "release", "type": "query", "description": "The prefix of the pod names. All includes processes outside Kubernetes", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "query": {"query": "label_values(postino_build_info{namespace=~\"$namespace\"}, pod)", "refId": "release"}, "regex": "/(.+)-(?:store|routing|queue|ingress|access)-/", "refresh": 2, "includeAll": true, "allValue": ".*|", "current": {"text": "All", "value": "$__all"}}
        ]
      },
      "panels": [
        {"id": 1, "type": "stat", "title": "Nodes", "gridPos": {"x": 0, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_store_nodes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 2, "type": "stat", "title": "Unresponsive nodes", "gridPos": {"x": 4, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "yellow", "value": 1}, {"color": "red", "value": 2}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_store_nodes_silent{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 3, "type": "stat", "title": "Shards without a leader", "gridPos": {"x": 8, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_store_shards_leaderless{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 4, "type": "stat", "title": "Under-replicated shards", "gridPos": {"x": 12, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "yellow", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "max(postino_store_shards_under_replicated{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 5, "type": "stat", "title": "Halted replicas", "gridPos": {"x": 16, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "sum(postino_store_groups_halted{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 6, "type": "stat", "title": "Last backup", "gridPos": {"x": 20, "y": 0, "w": 4, "h": 4}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Its age. none: the cluster knows of no backup", "fieldConfig": {"defaults": {"unit": "s", "noValue": "–", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "yellow", "value": 129600}]}}, "overrides": []}, "options": {"reduceOptions": {"calcs": ["lastNotNull"]}},
          "targets": [
            {"refId": "A", "expr": "(time() - (max(postino_store_backup_timestamp_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}) > 0))"}]},
        {"id": 7, "type": "row", "title": "Replicas", "gridPos": {"x": 0, "y": 4, "w": 24, "h": 1}},
        {"id": 39, "type": "timeseries", "title": "Node health", "gridPos": {"x": 0, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "As seen by the leader of shard 0. postino cluster status gives the cause", "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"stacking": {"mode": "normal"}, "fillOpacity": 30}}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{name}}: {{health}}", "expr": "max by (name, health) (postino_store_node_health{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 40, "type": "timeseries", "title": "Pending sync", "gridPos": {"x": 8, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "How long the current sync has taken. Over 5 s is a hung disk", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_pending_sync_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 41, "type": "timeseries", "title": "Read errors", "gridPos": {"x": 16, "y": 5, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Disk reads that failed with an I/O error", "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "rate(postino_store_read_errors_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])"}]},
        {"id": 8, "type": "timeseries", "title": "Shards led", "gridPos": {"x": 0, "y": 13, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Includes the control group, shard 0", "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"stacking": {"mode": "normal"}, "fillOpacity": 30}}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_groups_leading{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 9, "type": "timeseries", "title": "Leader changes per hour", "gridPos": {"x": 8, "y": 13, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "all shards", "expr": "sum(max by (namespace, shard) (increase(postino_store_leader_changes_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[1h])))"}]},
        {"id": 10, "type": "timeseries", "title": "Replica lag", "gridPos": {"x": 16, "y": 13, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "Committed entries that the slowest replica of the node has not applied", "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "max by (instance) (postino_store_replica_lag_entries{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 11, "type": "timeseries", "title": "Apply queue", "gridPos": {"x": 0, "y": 21, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "sum by (instance) (postino_store_apply_queue_entries{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 12, "type": "timeseries", "title": "Replica moves", "gridPos": {"x": 8, "y": 21, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "moves", "expr": "max(postino_store_replica_moves{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 13, "type": "timeseries", "title": "Calls to the store, 95 %", "gridPos": {"x": 16, "y": 21, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "description": "The eight slowest methods", "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{method}}", "expr": "histogram_quantile(0.95, sum by (method, le) (rate(postino_grpc_request_duration_seconds_bucket{service=~\"postino.store.*\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))) and on (method) topk(8, histogram_quantile(0.95, sum by (method, le) (rate(postino_grpc_request_duration_seconds_bucket{service=~\"postino.store.*\", namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__range] @ end()))))", "exemplar": true}]},
        {"id": 14, "type": "row", "title": "Commits: use, saturation, errors", "gridPos": {"x": 0, "y": 29, "w": 24, "h": 1}},
        {"id": 15, "type": "timeseries", "title": "Commit latency", "gridPos": {"x": 0, "y": 30, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "median", "expr": "histogram_quantile(0.5, sum by (le) (rate(postino_store_commit_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "B", "legendFormat": "95 %", "expr": "histogram_quantile(0.95, sum by (le) (rate(postino_store_commit_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true},
            {"refId": "C", "legendFormat": "99 %", "expr": "histogram_quantile(0.99, sum by (le) (rate(postino_store_commit_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))", "exemplar": true}]},
        {"id": 16, "type": "timeseries", "title": "Sync duration, 95 %", "gridPos": {"x": 8, "y": 30, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "histogram_quantile(0.95, sum by (instance, le) (rate(postino_store_sync_duration_seconds_bucket{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])))"}]},
        {"id": 17, "type": "timeseries", "title": "Sync thread utilisation", "gridPos": {"x": 16, "y": 30, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "rate(postino_store_sync_duration_seconds_sum{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])"}]},
        {"id": 18, "type": "timeseries", "title": "Writes per sync", "gridPos": {"x": 0, "y": 38, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "rate(postino_store_synced_writes_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]) / rate(postino_store_sync_duration_seconds_count{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])"}]},
        {"id": 19, "type": "timeseries", "title": "Pending proposals", "gridPos": {"x": 8, "y": 38, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_proposals_waiting_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 20, "type": "timeseries", "title": "Failed proposals", "gridPos": {"x": 16, "y": 38, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{reason}}", "expr": "sum by (reason) (rate(postino_store_proposals_failed_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 21, "type": "timeseries", "title": "Raft log writes", "gridPos": {"x": 0, "y": 46, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "rate(postino_store_log_bytes_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])"}]},
        {"id": 22, "type": "timeseries", "title": "Log entries", "gridPos": {"x": 8, "y": 46, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "count:/s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "rate(postino_store_log_entries_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])"}]},
        {"id": 23, "type": "timeseries", "title": "Upload memory in use", "gridPos": {"x": 16, "y": 46, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_upload_memory_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} / postino_store_upload_memory_limit_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 24, "type": "row", "title": "Disk", "gridPos": {"x": 0, "y": 54, "w": 24, "h": 1}},
        {"id": 25, "type": "timeseries", "title": "Free", "gridPos": {"x": 0, "y": 55, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_disk_free_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"},
            {"refId": "B", "legendFormat": "reserve", "expr": "max(postino_store_disk_reserve_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 26, "type": "timeseries", "title": "Database size", "gridPos": {"x": 8, "y": 55, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_database_files_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 27, "type": "timeseries", "title": "Pending compaction", "gridPos": {"x": 16, "y": 55, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_database_compaction_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 28, "type": "timeseries", "title": "Database memory", "gridPos": {"x": 0, "y": 63, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}: writes", "expr": "postino_store_database_tables_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"},
            {"refId": "B", "legendFormat": "{{instance}}: cache", "expr": "postino_store_database_cache_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 29, "type": "timeseries", "title": "Write throttle", "gridPos": {"x": 8, "y": 63, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0, "noValue": "None: merging keeps up"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_database_write_limit_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} > 0"}]},
        {"id": 45, "type": "timeseries", "title": "Message bodies", "gridPos": {"x": 16, "y": 63, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}: stored", "expr": "postino_store_body_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"},
            {"refId": "B", "legendFormat": "{{instance}}: purged", "expr": "postino_store_body_garbage_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"},
            {"refId": "C", "legendFormat": "{{instance}}: unconverted", "expr": "postino_store_body_unconverted_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} > 0"}]},
        {"id": 30, "type": "row", "title": "Object storage and encryption", "gridPos": {"x": 0, "y": 71, "w": 24, "h": 1}},
        {"id": 31, "type": "timeseries", "title": "Bucket reachable", "gridPos": {"x": 0, "y": 72, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bool", "min": 0, "noValue": "No bucket"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_bucket_up{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 32, "type": "timeseries", "title": "Bucket requests", "gridPos": {"x": 8, "y": 72, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "reqps", "min": 0, "noValue": "No bucket"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{operation}}: {{outcome}}", "expr": "sum by (operation, outcome) (rate(postino_store_bucket_requests_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval]))"}]},
        {"id": 33, "type": "timeseries", "title": "Bucket problems", "gridPos": {"x": 16, "y": 72, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "noValue": "No bucket"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}: bad objects", "expr": "postino_store_bucket_bad_objects{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"},
            {"refId": "B", "legendFormat": "failing shards", "expr": "sum(postino_store_bucket_failing_shards{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 34, "type": "timeseries", "title": "Bucket size", "gridPos": {"x": 0, "y": 80, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0, "noValue": "No bucket"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{state}}", "expr": "sum by (state) (postino_store_bucket_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 35, "type": "timeseries", "title": "Moved to the bucket", "gridPos": {"x": 8, "y": 80, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0, "noValue": "No bucket"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "rate(postino_store_bucket_moved_bytes_total{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}[$__rate_interval])"}]},
        {"id": 36, "type": "timeseries", "title": "Oldest backup pin", "gridPos": {"x": 16, "y": 80, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0, "noValue": "No bucket"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "age", "expr": "max(postino_store_bucket_oldest_pin_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 37, "type": "timeseries", "title": "Fully encrypted", "gridPos": {"x": 0, "y": 88, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bool", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_encrypted{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 38, "type": "timeseries", "title": "Encryption pending", "gridPos": {"x": 8, "y": 88, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bool", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_encryption_pending{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"}]},
        {"id": 42, "type": "timeseries", "title": "Archive and standby: behind by", "gridPos": {"x": 0, "y": 96, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0, "noValue": "No archive"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "archive", "expr": "max(postino_store_archive_lag_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"},
            {"refId": "B", "legendFormat": "standby {{instance}}", "expr": "time() - (postino_store_standby_reach_timestamp_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} > 0)"}]},
        {"id": 43, "type": "timeseries", "title": "Archive backlog", "gridPos": {"x": 8, "y": 96, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0, "noValue": "No archive"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{instance}}", "expr": "postino_store_archive_backlog_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"}"},
            {"refId": "B", "legendFormat": "limit", "expr": "min(postino_store_archive_backlog_limit_bytes{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"})"}]},
        {"id": 44, "type": "timeseries", "title": "Age of base backups", "gridPos": {"x": 16, "y": 96, "w": 8, "h": 8}, "datasource": {"type": "prometheus", "uid": "${datasource}"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0, "noValue": "No archive"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "newest", "expr": "time() - max(postino_store_archive_base_timestamp_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} > 0)"},
            {"refId": "B", "legendFormat": "oldest", "expr": "time() - max(postino_store_archive_oldest_timestamp_seconds{namespace=~\"$namespace\", pod=~\"$release-(store|routing|queue|ingress|access)-.+\"} > 0)"}]}
      ]
    }

---
# Source: postino/templates/objects.yaml
# _jaeger.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-jaeger
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: jaeger
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
data:
  jaeger.yaml: |
    service:
      extensions: [jaeger_storage, jaeger_query]
      pipelines:
        traces:
          receivers: [otlp]
          processors: [batch]
          exporters: [jaeger_storage_exporter, spanmetrics]
        metrics:
          receivers: [spanmetrics]
          exporters: [prometheus]
    extensions:
      jaeger_query:
        storage:
          traces: badger
          metrics: prometheus
        http:
          endpoint: "0.0.0.0:16686"
      jaeger_storage:
        backends:
          badger:
            badger:
              ephemeral: false
              directories: {keys: /var/lib/jaeger/keys, values: /var/lib/jaeger/values}
              ttl: {spans: 1641600s}
        metric_backends:
          prometheus:
            prometheus:
              endpoint: "http://prometheus.monitoring:9090"
              normalize_calls: true
              normalize_duration: true
    receivers:
      otlp:
        protocols:
          grpc:
            endpoint: "0.0.0.0:4317"
    processors:
      batch: {}
    connectors:
      spanmetrics:
        histogram: {unit: ms}
    exporters:
      jaeger_storage_exporter:
        trace_storage: badger
      prometheus:
        endpoint: "0.0.0.0:8889"

---
# Source: postino/templates/objects.yaml
# _rspamd.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-rspamd-local
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rspamd
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
data:
  actions.conf: reject = 20;
  classifier-bayes.conf: expire = 8640000;
  dkim_signing.conf: enabled = false;
  greylist.conf: enabled = false;
  worker-normal.inc: count = 2;

---
# Source: postino/templates/objects.yaml
# _rspamd.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-postino-rspamd-override
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rspamd
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
data:
  logging.inc: |
    type = "console";
  options.inc: |
    # Ingress enforces ingress.rspamd.max_size.
    max_message = 1gb;
  worker-normal.inc: |
    bind_socket = "*:11333";
    # Otherwise a client can name a file of this pod to be scanned.
    allow_file_and_shm_inputs = false;
    # A message streams in as slowly as its client sends it. Ingress enforces ingress.message_timeout.
    timeout = 1d;
  worker-controller.inc: |
    bind_socket = "*:11334";
    allow_file_and_shm_inputs = false;
    # Loopback needs the password too: a mesh's sidecar connects from there.
    secure_ip = [];
    password = "{= env.PASSWORD|replace('\n', '')|pbkdf =}";
  worker-proxy.inc: |
    enabled = false;
  redis.conf: |
    servers = "mail-postino-valkey.post.svc.cluster.example:6379";
    .load(key="password", priority=10) "$LOCAL_CONFDIR/secret/password"

---
# Source: postino/templates/objects.yaml
# _extra.yaml
apiVersion: v1
data:
  hostname: 'mail.example.org'
kind: ConfigMap
metadata:
  name: 'mail-note'
---
# Source: postino/templates/objects.yaml
# _backup.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mail-postino-backup
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: backup
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    # `helm uninstall` leaves it, and Argo CD once the chart no longer makes it: it may be all that is left.
    argocd.argoproj.io/sync-options: Prune=false
    example.org/keep: "yes"
    helm.sh/resource-policy: keep
spec:
  accessModes:
    - ReadWriteOnce
  storageClassName: slow
  resources:
    requests:
      storage: 2Ti

---
# Source: postino/templates/objects.yaml
# _jaeger.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mail-postino-jaeger
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: jaeger
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 20Gi

---
# Source: postino/templates/objects.yaml
# _rspamd.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mail-postino-valkey
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: valkey
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: "fast"
  resources:
    requests:
      storage: 2Gi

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
# _tiers.yaml
# Access pods submit the messages of JMAP and web mail here.
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-submit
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
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: ingress
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-account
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
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: account
      port: 443
      targetPort: account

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
    protocol: imap
spec:
  type: LoadBalancer
  externalTrafficPolicy: Cluster
  ipFamilyPolicy: PreferDualStack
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
  name: mail-postino-managesieve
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
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: managesieve
      port: 4190
      targetPort: managesieve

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
  ipFamilyPolicy: PreferDualStack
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
  annotations:
    example.org/address: 192.0.2.25
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  ipFamilyPolicy: PreferDualStack
  loadBalancerClass: example.org/balancer
  loadBalancerSourceRanges:
    - 0.0.0.0/0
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
  ipFamilyPolicy: PreferDualStack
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
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-web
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
  type: ClusterIP
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: web
      port: 80
      targetPort: web

---
# Source: postino/templates/objects.yaml
# _web.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-console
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
  type: ClusterIP
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: console
      port: 80
      targetPort: console

---
# Source: postino/templates/objects.yaml
# _jaeger.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-jaeger
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: jaeger
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: jaeger
  ports:
    - {name: otlp, port: 4317, targetPort: otlp}
    - {name: ui, port: 16686, targetPort: ui}

---
# Source: postino/templates/objects.yaml
# _rspamd.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-rspamd
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rspamd
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rspamd
  ports:
    - {name: scanner, port: 11333, targetPort: scanner}
    - {name: controller, port: 11334, targetPort: controller}

---
# Source: postino/templates/objects.yaml
# _rspamd.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-postino-valkey
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: valkey
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: valkey
  ports:
    - {name: valkey, port: 6379, targetPort: valkey}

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
  annotations:
    postino/replicas: autoscaled
spec:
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
        team: mail
      annotations:
        checksum/config: 5132da8277f027191f9a1ef4fa8c0e9eaf86e89dd0ffab578d275fe40efe1e60
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        example.org/team: mail
    spec:
      serviceAccountName: postman
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      priorityClassName: mail
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 80
      tolerations:
        - key: mail
          operator: Exists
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
          image: "registry.example/postino:1.2.3"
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
            - name: TZ
              value: UTC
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
            name: mail-postino-routing-a07bfb5692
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
  annotations:
    postino/replicas: autoscaled
spec:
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
        team: mail
      annotations:
        checksum/config: 53a780e52cc498ff590576038a5817d9bdc563150ad666cae0e7a03f50c18bac
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        example.org/team: mail
    spec:
      serviceAccountName: postman
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      priorityClassName: mail
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 80
      tolerations:
        - key: mail
          operator: Exists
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
          image: "registry.example/postino:1.2.3"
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
            - name: TZ
              value: UTC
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
            name: mail-postino-queue-53cbe40125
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
    edge: "yes"
    helm.sh/chart: postino-0.7.0
  annotations:
    example.org/owner: edge
    postino/replicas: autoscaled
spec:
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
        team: mail
      annotations:
        checksum/config: 257457b11f222002666c746c690c2475027fb1cfcbd130c3acbca47f01b63b9d
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        example.org/team: mail
    spec:
      serviceAccountName: postman
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      priorityClassName: mail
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
      tolerations:
        - key: mail
          operator: Exists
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
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: ingress
          maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
      containers:
        - name: postino
          image: "registry.example/postino:1.2.3"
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
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POSTINO__LISTEN__ADMIN
              value: "$(POD_IP):2090"
            - name: TZ
              value: UTC
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE),$(OTEL_RESOURCE_ATTRIBUTES)
          envFrom:
            - secretRef:
                name: more
                optional: true
          ports:
            - {name: http, containerPort: 2080}
            - {name: grpc, containerPort: 2090}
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
              sleep: {seconds: 10}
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
            - name: tls
              mountPath: /etc/postino/tls
              readOnly: true
            - mountPath: /scratch
              name: scratch
      volumes:
        - name: config
          configMap:
            name: mail-postino-ingress-f38430b6e0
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
        - name: tls
          secret:
            secretName: mail-postino-tls
            defaultMode: 0440
        - emptyDir:
            sizeLimit: 1Gi
          name: scratch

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
  annotations:
    postino/replicas: autoscaled
spec:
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
        team: mail
      annotations:
        checksum/config: d6f645b4f40514983cb8ed0f1400f10c36c43eb0ecb2b4a3e0caa2d2de134dde
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
        example.org/team: mail
    spec:
      serviceAccountName: postman
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      priorityClassName: mail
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
      tolerations:
        - key: mail
          operator: Exists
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
          image: "registry.example/postino:1.2.3"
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
            - name: TZ
              value: UTC
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: account, containerPort: 2443}
            - {name: imap, containerPort: 2143}
            - {name: imaps, containerPort: 2993}
            - {name: managesieve, containerPort: 2190}
            - {name: pop3, containerPort: 2110}
            - {name: pop3s, containerPort: 2995}
            - {name: web, containerPort: 2480}
            - {name: console, containerPort: 2481}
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
              sleep: {seconds: 10}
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
            - name: tls
              mountPath: /etc/postino/tls
              readOnly: true
            - {name: rspamd, mountPath: /etc/postino/rspamd, readOnly: true}
      volumes:
        - name: config
          configMap:
            name: mail-postino-access-9ff3125e1b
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
        - name: tls
          secret:
            secretName: mail-postino-tls
            defaultMode: 0440
        - name: rspamd
          secret:
            secretName: "rspamd-password"
            defaultMode: 0440
            items:
              - {key: "password", path: password}

---
# Source: postino/templates/objects.yaml
# _jaeger.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-postino-jaeger
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: jaeger
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: jaeger
  template:
    metadata:
      labels:
        app.kubernetes.io/component: jaeger
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
        team: mail
      annotations:
        checksum/config: 65e8161ada3810aad0cd2a11dabd3dd415271c3d01c97834c31241b5b5e63de0
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets:
        - name: pull
      tolerations:
      - key: mail
        operator: Exists
      priorityClassName: mail
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: jaeger
          image: "docker.io/jaegertracing/jaeger:2.23.0"
          args: [--config, /etc/jaeger/jaeger.yaml]
          env:
            - {name: GOMEMLIMIT, value: 819MiB}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          ports:
            - {name: otlp, containerPort: 4317}
            - {name: ui, containerPort: 16686}
            - {name: span-metrics, containerPort: 8889}
          # Jaeger would trace each HTTP probe, and those traces would evict the mail's.
          readinessProbe:
            tcpSocket: {port: ui}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/jaeger
              readOnly: true
            - name: data
              mountPath: /var/lib/jaeger
      volumes:
        - name: config
          configMap:
            name: mail-postino-jaeger
        - name: data
          persistentVolumeClaim:
            claimName: "mail-postino-jaeger"

---
# Source: postino/templates/objects.yaml
# _rspamd.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-postino-rspamd
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rspamd
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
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
      app.kubernetes.io/component: rspamd
  template:
    metadata:
      labels:
        app.kubernetes.io/component: rspamd
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
        team: mail
      annotations:
        checksum/config: b25efdf786133da0ae159e52942e017ca64e86e68c135e6de975352c8177f0e6
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: cache,tmp
    spec:
      serviceAccountName: postman
      automountServiceAccountToken: false
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      tolerations:
      - key: mail
        operator: Exists
      priorityClassName: mail
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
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
                    app.kubernetes.io/component: rspamd
      containers:
        - name: rspamd
          image: "docker.io/rspamd/rspamd:4.1.5"
          command: [rspamd, --no-fork]
          env:
            - name: RSPAMD_PASSWORD
              valueFrom:
                secretKeyRef: {name: "rspamd-password", key: "password"}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          ports:
            - {name: scanner, containerPort: 11333}
            - {name: controller, containerPort: 11334}
          startupProbe:
            httpGet: {path: /ping, port: scanner}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /ping, port: scanner}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ping, port: scanner}
            periodSeconds: 5
            timeoutSeconds: 5
          # Keeps scanning until the Service has dropped the pod.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 200m
              memory: 512Mi
          volumeMounts:
            - {name: local, mountPath: /etc/rspamd/local.d, readOnly: true}
            - {name: override, mountPath: /etc/rspamd/override.d, readOnly: true}
            - {name: rspamd, mountPath: /etc/rspamd/secret, readOnly: true}
            - {name: cache, mountPath: /var/lib/rspamd}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: local
          configMap: {name: mail-postino-rspamd-local}
        - name: override
          configMap: {name: mail-postino-rspamd-override}
        - name: rspamd
          secret:
            secretName: "rspamd-password"
            defaultMode: 0440
            items:
              - {key: "password", path: password}
        # Compiled rules and downloaded maps. The learned state is in Valkey.
        - name: cache
          emptyDir: {sizeLimit: 1Gi}
        - name: tmp
          emptyDir: {sizeLimit: 1Gi}

---
# Source: postino/templates/objects.yaml
# _rspamd.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-postino-valkey
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: valkey
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: valkey
  template:
    metadata:
      labels:
        app.kubernetes.io/component: valkey
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
        team: mail
      annotations:
        checksum/password: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
    spec:
      serviceAccountName: postman
      automountServiceAccountToken: false
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      tolerations:
      - key: mail
        operator: Exists
      priorityClassName: mail
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: valkey
          image: "docker.io/valkey/valkey:8.1.10-alpine"
          command: [valkey-server]
          # Snapshots, not an append-only file: a crash loses a minute of training and never leaves a damaged file.
          args: [--dir, /data, --save, "60 1", --requirepass, $(PASSWORD),
                 --maxmemory, "512mb", --maxmemory-policy, volatile-ttl]
          env:
            - name: PASSWORD
              valueFrom:
                secretKeyRef: {name: "rspamd-password", key: "password"}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          ports:
            - {name: valkey, containerPort: 6379}
          livenessProbe:
            tcpSocket: {port: valkey}
            failureThreshold: 6
          readinessProbe:
            tcpSocket: {port: valkey}
            periodSeconds: 5
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 50m
              memory: 128Mi
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: "mail-postino-valkey"

---
# Source: postino/templates/objects.yaml
# _store.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: store
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  name: mail-postino-store
  namespace: post
spec:
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Delete
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 5
  selector:
    matchLabels:
      app.kubernetes.io/component: store
      app.kubernetes.io/instance: mail
      app.kubernetes.io/name: postino
  serviceName: mail-postino-store
  template:
    metadata:
      annotations:
        checksum/config: a003ab6cef54d81446cbeb908f765b676fc2dbbc403f166602d58463df0d8e87
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: postino-tmp
        example.org/team: mail
      labels:
        app.kubernetes.io/component: store
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
        team: mail
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/component: store
                app.kubernetes.io/instance: mail
                app.kubernetes.io/name: postino
            topologyKey: kubernetes.io/hostname
      automountServiceAccountToken: false
      containers:
      - args:
        - serve
        - --roles
        - store
        - --config
        - /etc/postino/settings/postino.toml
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
          value: $(POD_NAME).mail-postino-store.post.svc.cluster.example:2090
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
          value: mail.example
        - name: TZ
          value: Europe/Vienna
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
        image: registry.example/postino:1.2.3
        imagePullPolicy: IfNotPresent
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
              - mail-postino-store-ready.post.svc.cluster.example.
              - /proc/1/fd/2
        livenessProbe:
          failureThreshold: 6
          grpc:
            port: 2080
            service: live
          periodSeconds: 10
          terminationGracePeriodSeconds: 80
          timeoutSeconds: 5
        name: postino
        ports:
        - containerPort: 2080
          name: http
        - containerPort: 2090
          name: grpc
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
            - /etc/postino/rollback/mail-postino-store-53b02ee17f
            - /var/lib/postino/postino-data/store/identity
            - mail-postino-store-ready.post.svc.cluster.example.
          failureThreshold: 2
          periodSeconds: 5
          timeoutSeconds: 3
        resources:
          limits:
            memory: 8Gi
          requests:
            cpu: "2"
            memory: 4Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 120
          grpc:
            port: 2080
            service: startup
          periodSeconds: 5
          terminationGracePeriodSeconds: 80
          timeoutSeconds: 3
        volumeMounts:
        - mountPath: /etc/postino/settings
          name: config
          readOnly: true
        - mountPath: /var/lib/postino/postino-data
          name: data
        - mountPath: /etc/postino/rollback
          name: postino-rollback
          readOnly: true
        - mountPath: /tmp
          name: postino-tmp
        - mountPath: /etc/postino/admin
          name: admin
          readOnly: true
        - mountPath: /etc/postino/grpc
          name: grpc
          readOnly: true
        workingDir: /var/lib/postino
      dnsConfig:
        options:
        - name: ndots
          value: "3"
      enableServiceLinks: false
      imagePullSecrets:
      - name: pull
      nodeSelector:
        disk: nvme
      priorityClassName: mail-store
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: postman
      terminationGracePeriodSeconds: 7280
      tolerations:
      - key: mail
        operator: Exists
      - key: store
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: store
            app.kubernetes.io/instance: mail
            app.kubernetes.io/name: postino
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: store.toml
            path: postino.toml
          name: mail-postino-store-53b02ee17f
        name: config
      - configMap:
          name: mail-postino-rollback
          optional: true
        name: postino-rollback
      - emptyDir: {}
        name: postino-tmp
      - name: admin
        secret:
          defaultMode: 288
          secretName: mail-postino-grpc-admin
      - name: grpc
        secret:
          defaultMode: 288
          secretName: mail-postino-grpc-store
  updateStrategy:
    rollingUpdate:
      partition: 0
    type: RollingUpdate
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        example.org/keep: "yes"
      labels:
        app.kubernetes.io/component: store
        app.kubernetes.io/instance: mail
        app.kubernetes.io/name: postino
        backup: daily
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 500Gi
      storageClassName: fast

---
# Source: postino/templates/objects.yaml
# _cluster-init.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: mail-postino-cluster-init-9b7f8e91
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
        team: mail
    spec:
      restartPolicy: OnFailure
      serviceAccountName: postman
      automountServiceAccountToken: false
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        disk: nvme
      tolerations:
        - key: mail
          operator: Exists
        - key: store
          operator: Exists
      containers:
        - name: cluster-init
          image: "registry.example/postino:1.2.3"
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
              value: "http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"
            - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
            - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
            - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
            - {name: POSTINO_TRUST_DOMAIN, value: mail.example}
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
# _backup.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: mail-postino-backup-claim-cc3fd761
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: backup
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  activeDeadlineSeconds: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/component: backup
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
        team: mail
    spec:
      restartPolicy: Never
      serviceAccountName: postman
      automountServiceAccountToken: false
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      imagePullSecrets:
        - name: pull
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        disk: nvme
      tolerations:
        - key: mail
          operator: Exists
        - key: store
          operator: Exists
      containers:
        # Named as in the other Job: a patch of that one's container would add one without an image here.
        - name: cluster-init
          image: "registry.example/postino:1.2.3"
          imagePullPolicy: IfNotPresent
          command: ["true"]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: mail-postino-backup

---
# Source: postino/templates/objects.yaml
# _backup.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: mail-postino-backup
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: backup
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  schedule: "17 2 * * *"
  timeZone: Europe/Vienna
  concurrencyPolicy: Forbid
  # After a time without a controller: late is better than not.
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      # The next pod resumes the backup. With a failure policy, it starts only after the last one has ended.
      backoffLimit: 6
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions: [{type: DisruptionTarget, status: "True"}]
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels:
            app.kubernetes.io/component: backup
            app.kubernetes.io/instance: mail
            app.kubernetes.io/managed-by: Helm
            app.kubernetes.io/name: postino
            app.kubernetes.io/part-of: postino
            app.kubernetes.io/version: 0.7.0
            team: mail
        spec:
          restartPolicy: Never
          serviceAccountName: postman
          automountServiceAccountToken: false
          enableServiceLinks: false
          dnsConfig:
            options:
              - {name: ndots, value: "3"}
          imagePullSecrets:
            - name: pull
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          nodeSelector:
            disk: nvme
          tolerations:
            - key: mail
              operator: Exists
            - key: store
              operator: Exists
          containers:
            - name: backup
              image: "registry.example/postino:1.2.3"
              imagePullPolicy: IfNotPresent
              command: [bash, /scripts/backup.sh]
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              env:
                - name: INCREMENTS
                  value: "6"
                - name: KEEP_COUNT
                  value: "14"
                - name: KEEP_DAYS
                  value: "30"
                - name: STORES
                  value: "http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"
                - name: VERIFY
                  value: "yes"
                - name: WITH_OBJECTS
                  value: "no"
                - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
                - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
                - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
                - {name: POSTINO_TRUST_DOMAIN, value: mail.example}
              resources:
                limits:
                  memory: 2Gi
                requests:
                  cpu: 100m
                  memory: 128Mi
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
                - name: backups
                  mountPath: /backups
          volumes:
            - name: scripts
              configMap:
                name: mail-postino-scripts
            - name: tmp
              emptyDir: {}
            - name: admin
              secret:
                secretName: mail-postino-grpc-admin
                defaultMode: 0440
            - name: backups
              persistentVolumeClaim:
                claimName: mail-postino-backup

---
# Source: postino/templates/objects.yaml
# _web.yaml
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: mail-postino-web
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    example.org/owner: mail
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
spec:
  ingressClassName: "edge"
  tls:
    - hosts:
        - web.mail.example.org
        - mta-sts.example.org
        - autoconfig.example.org
        - autodiscover.example.org
        - mta-sts.example.net
        - autoconfig.example.net
        - autodiscover.example.net
      secretName: "mail-postino-tls"
  rules:
    - host: web.mail.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: mail-postino-web, port: {name: web}}}}
    - host: mta-sts.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: mail-postino-web, port: {name: web}}}}
    - host: autoconfig.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: mail-postino-web, port: {name: web}}}}
    - host: autodiscover.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: mail-postino-web, port: {name: web}}}}
    - host: mta-sts.example.net
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: mail-postino-web, port: {name: web}}}}
    - host: autoconfig.example.net
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: mail-postino-web, port: {name: web}}}}
    - host: autodiscover.example.net
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: mail-postino-web, port: {name: web}}}}

---
# Source: postino/templates/objects.yaml
# _tls.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: mail-postino
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: tls
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  secretName: mail-postino-tls
  issuerRef:
    group: cert-manager.io
    kind: ClusterIssuer
    name: letsencrypt
  dnsNames:
    - mail.example.org
    - account.example.org
    - web.mail.example.org
    - mta-sts.example.org
    - autoconfig.example.org
    - autodiscover.example.org
    - mta-sts.example.net
    - autoconfig.example.net
    - autodiscover.example.net
    - imap.example.org
    - smtp.example.org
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
    group: example.org
    kind: VaultIssuer
    name: internal
  commonName: store
  # What counts.
  uris: ["spiffe://mail.example/store"]
  usages: [digital signature, server auth, client auth]
  duration: 24h
  renewBefore: 8h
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
    group: example.org
    kind: VaultIssuer
    name: internal
  commonName: routing
  # What counts.
  uris: ["spiffe://mail.example/routing"]
  usages: [digital signature, server auth, client auth]
  duration: 24h
  renewBefore: 8h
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
    group: example.org
    kind: VaultIssuer
    name: internal
  commonName: queue
  # What counts.
  uris: ["spiffe://mail.example/queue"]
  usages: [digital signature, server auth, client auth]
  duration: 24h
  renewBefore: 8h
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
    group: example.org
    kind: VaultIssuer
    name: internal
  commonName: ingress
  # What counts.
  uris: ["spiffe://mail.example/ingress"]
  usages: [digital signature, server auth, client auth]
  duration: 24h
  renewBefore: 8h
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
    group: example.org
    kind: VaultIssuer
    name: internal
  commonName: access
  # What counts.
  uris: ["spiffe://mail.example/access"]
  usages: [digital signature, server auth, client auth]
  duration: 24h
  renewBefore: 8h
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
    group: example.org
    kind: VaultIssuer
    name: internal
  commonName: admin
  # What counts.
  uris: ["spiffe://mail.example/admin"]
  usages: [digital signature, server auth, client auth]
  duration: 24h
  renewBefore: 8h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always

---
# Source: postino/templates/objects.yaml
# _monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: mail-postino
  namespace: post
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [store, routing, queue, ingress, access]}
  podTargetLabels: [app.kubernetes.io/component]
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 30s
      # What legends call it: its address says little.
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}

---
# Source: postino/templates/objects.yaml
# _jaeger.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: mail-postino-jaeger
  namespace: post
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: jaeger
  podMetricsEndpoints:
    - port: span-metrics
      path: /metrics
      interval: 30s

---
# Source: postino/templates/objects.yaml
# _monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: mail-postino
  namespace: post
  labels:
    app.kubernetes.io/component: monitoring
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
    release: prometheus
spec:
  groups:
    - name: postino-store
      rules:
        - alert: PostinoStoreGroupHalted
          expr: max by (namespace, pod) (postino_store_groups_halted{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: '{{ $labels.pod }} has halted replicas'
            description: 'postino cluster status on that pod gives the reason. Do not delete its volume.'
            runbook_url: 'deploy/runbooks/PostinoStoreGroupHalted.md'
        - alert: PostinoStoreShardsWithoutLeader
          # Every shard is led by one node, and so is the control group.
          expr: |
            (sum by (namespace) (postino_store_groups_leading{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) < 65
              or sum by (namespace) (postino_store_groups_leading{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
                <= max by (namespace) (postino_store_mail_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
              or absent(postino_store_groups{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              unless on (namespace) postino_store_standby{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}
          for: 1m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'some shards have no leader, or their leader is not scraped'
            description: 'Mail on these shards cannot be delivered or read. Check that a majority of the store pods run and reach each other on port 2090.'
            runbook_url: 'deploy/runbooks/PostinoStoreShardsWithoutLeader.md'
        - alert: PostinoStoreNodesMissing
          expr: count by (namespace) (postino_store_groups{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"} > 0) < 5
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'fewer than 5 store nodes serve shards'
            description: 'Another failure may lose quorum.'
            runbook_url: 'deploy/runbooks/PostinoStoreNodesMissing.md'
        - alert: PostinoStoreNodeUnhealthy
          # A node that restarts is down for a while, so that takes five minutes.
          expr: |
            max by (namespace, name, health) (postino_store_node_health{health!~"up|down|old_volume", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 1
              or max by (namespace, name, health) (postino_store_node_health{health="down", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 1
                and max by (namespace, name, health) (postino_store_node_health{health="down", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"} offset 4m) == 1
          for: 1m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'store {{ $labels.name }} is not healthy: {{ $labels.health }}'
            description: 'postino cluster status gives the cause and the next step. Do not restart another store.'
            runbook_url: 'deploy/runbooks/PostinoStoreNodeUnhealthy.md'
        - alert: PostinoStoreOldVolume
          expr: max by (namespace, name) (postino_store_node_health{health="old_volume", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 1
          for: 1m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'store {{ $labels.name }} has started on an old volume'
            description: 'It catches up once all of its peers have answered. postino cluster status names those that it waits for.'
            runbook_url: 'deploy/runbooks/PostinoStoreOldVolume.md'
        - alert: PostinoStoreNotJumped
          expr: max by (namespace) (postino_store_not_jumped{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'store volumes were restored or moved, and UIDs did not jump'
            description: 'Their feature level was too low. If they went back in time, mail clients miss new messages.'
            runbook_url: 'deploy/runbooks/PostinoStoreNotJumped.md'
        - alert: PostinoStoreSyncHangs
          expr: max by (namespace, pod) (postino_store_pending_sync_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 5
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'a disk sync on {{ $labels.pod }} has taken over 5 s'
            description: 'The node acknowledges no writes. Check its volume, and do not restart another store.'
            runbook_url: 'deploy/runbooks/PostinoStoreSyncHangs.md'
        - alert: PostinoStoreReadErrors
          expr: sum by (namespace, pod) (increase(postino_store_read_errors_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m])) > 0
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'disk reads on {{ $labels.pod }} fail'
            description: 'Other replicas answer in its place. Repair or replace its volume.'
            runbook_url: 'deploy/runbooks/PostinoStoreReadErrors.md'
        - alert: PostinoStoreUnderReplicated
          expr: max by (namespace) (postino_store_shards_under_replicated{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'some shards lack a healthy, current replica'
            description: 'Another failure may lose their quorum. postino cluster status lists the shards and running moves.'
            runbook_url: 'deploy/runbooks/PostinoStoreUnderReplicated.md'
        - alert: PostinoStoreReplicaDiffers
          expr: sum by (namespace) (increase(postino_store_scrubs_total{result="differ", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1d])) > 0
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'a replica differed from the others'
            description: 'It is repaired automatically if a majority agrees. The store logs name its node: check the disk and memory there.'
            runbook_url: 'deploy/runbooks/PostinoStoreReplicaDiffers.md'
        - alert: PostinoStoreReplicaLags
          expr: max by (namespace, pod) (postino_store_replica_lag_entries{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 5000
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'a replica on {{ $labels.pod }} lags'
            description: 'It is over 5000 entries behind its leader. Compare disk latency and CPU load with the other store pods.'
            runbook_url: 'deploy/runbooks/PostinoStoreReplicaLags.md'
        - alert: PostinoStoreLeadersChange
          expr: max by (namespace, shard) (increase(postino_store_leader_changes_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m])) > 5
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'shard {{ $labels.shard }} changes leader frequently'
            description: 'Each election delays its mail for seconds. Check the network between the store pods, and CPU throttling.'
            runbook_url: 'deploy/runbooks/PostinoStoreLeadersChange.md'
        - alert: PostinoStoreSlowSync
          expr: rate(postino_store_sync_duration_seconds_sum{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[5m]) / rate(postino_store_sync_duration_seconds_count{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[5m]) > 0.1
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'disk syncs on {{ $labels.pod }} take over 100 ms'
            description: 'Every accepted message waits for a sync. Check the latency of that volume.'
            runbook_url: 'deploy/runbooks/PostinoStoreSlowSync.md'
        - alert: PostinoStoreStalls
          expr: |
            max by (namespace, pod) (postino_store_database_stopped{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
              or max by (namespace, pod) (postino_store_database_write_limit_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the database on {{ $labels.pod }} throttles writes'
            description: 'Compaction is falling behind. The disk is too slow for the load, or is shared with other work.'
            runbook_url: 'deploy/runbooks/PostinoStoreStalls.md'
        - alert: PostinoStoreOverloaded
          expr: sum by (namespace, pod) (rate(postino_store_proposals_failed_total{reason="overloaded", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[5m])) > 1
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: '{{ $labels.pod }} is overloaded and rejects writes'
            description: 'Clients get temporary failures. Disk, network or CPU is saturated.'
            runbook_url: 'deploy/runbooks/PostinoStoreOverloaded.md'
        - alert: PostinoStoreDiskFills
          # Soon, or by the pace of the last hours within a day.
          expr: |
            min by (namespace, pod) (postino_store_disk_free_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"} / postino_store_disk_size_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) < 0.15
              or min by (namespace, pod) (
                predict_linear(postino_store_disk_free_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h], 86400) < postino_store_disk_reserve_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}
                  and postino_store_disk_free_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"} < 0.5 * postino_store_disk_size_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}
              )
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the volume of {{ $labels.pod }} is nearly full'
            description: 'Below its reserve, the node accepts no new data. Expand the volumes, or add store nodes.'
            runbook_url: 'deploy/runbooks/PostinoStoreDiskFills.md'
        - alert: PostinoStoreDiskFull
          expr: postino_store_disk_free_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"} < postino_store_disk_reserve_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}
          for: 1m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'the volume of {{ $labels.pod }} is full'
            description: 'The node accepts no new data. Mail is deferred once a majority of the stores are full. Expand the volume now.'
            runbook_url: 'deploy/runbooks/PostinoStoreDiskFull.md'
        - alert: PostinoStoreConversionStuck
          expr: |
            max by (namespace, pod) (postino_store_body_unconverted_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
              and max by (namespace, pod) (changes(postino_store_body_unconverted_bytes{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m])) == 0
          for: 6h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the conversion of message bodies on {{ $labels.pod }} makes no progress'
            description: 'Mail is served, but takes more disk space. The usual cause is a lack of free space.'
            runbook_url: 'deploy/runbooks/PostinoStoreConversionStuck.md'
        - alert: PostinoStoreErasureOverdue
          expr: max by (namespace, pod) (postino_store_body_oldest_garbage_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 2592000
          for: 1h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'purged mail is still on the volume of {{ $labels.pod }}'
            description: 'The store has missed store.bodies.erase_within. It lacks free space, or store.bodies.rewrite_rate is too low.'
            runbook_url: 'deploy/runbooks/PostinoStoreErasureOverdue.md'
        - alert: PostinoBackupOld
          expr: time() - (max by (namespace) (postino_store_backup_timestamp_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) != 0 or min by (namespace) (process_start_time_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) unless on (namespace) postino_store_standby{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 129600
          for: 6h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the last complete backup is over 36h old'
            description: 'There may be no backup at all. Check that the backup job runs, and read its log.'
            runbook_url: 'deploy/runbooks/PostinoBackupOld.md'
        - alert: PostinoEncryptionIncomplete
          expr: |
            max by (namespace, pod) (postino_store_encryption_pending{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
              or max by (namespace, pod) (postino_store_encrypted{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 0
                and on (namespace) max by (namespace) (postino_store_encrypted{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 1
          for: 1d
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: '{{ $labels.pod }} still holds unencrypted data'
            description: 'Its conversion has not finished within a day, or it runs without the key that the other stores have.'
            runbook_url: 'deploy/runbooks/PostinoEncryptionIncomplete.md'
    - name: postino-bucket
      rules:
        - alert: PostinoBucketDown
          expr: min by (namespace, pod) (postino_store_bucket_up{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 0
          for: 5m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: '{{ $labels.pod }} cannot reach the bucket'
            description: 'Reading old mail fails temporarily. New mail is accepted, and recent mail can be read.'
            runbook_url: 'deploy/runbooks/PostinoBucketDown.md'
        - alert: PostinoBucketRequestsFail
          expr: |
            sum by (namespace) (rate(postino_store_bucket_requests_total{outcome="failed", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[15m]))
              > 0.1 * sum by (namespace) (rate(postino_store_bucket_requests_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[15m]))
              unless max by (namespace) (postino_store_bucket_up{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 0
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over 10 % of the requests to the bucket fail'
            description: 'Some reads of old mail fail temporarily. Check the server for throttling, and the permissions of the credentials.'
            runbook_url: 'deploy/runbooks/PostinoBucketRequestsFail.md'
        - alert: PostinoBucketObjectsBad
          expr: max by (namespace) (postino_store_bucket_bad_objects{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'objects in the bucket are missing or damaged'
            description: 'Their messages cannot be read. postino cluster verify names the objects. Restore them from the versions or the replica of the bucket before these expire.'
            runbook_url: 'deploy/runbooks/PostinoBucketObjectsBad.md'
        - alert: PostinoBucketShardsFail
          expr: |
            sum by (namespace) (postino_store_bucket_failing_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
              unless min by (namespace) (postino_store_bucket_up{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 0
          for: 1h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'some shards cannot move bodies to the bucket or delete objects'
            description: 'The store volumes grow, and deleted mail stays in the bucket. postino bucket status gives the reason.'
            runbook_url: 'deploy/runbooks/PostinoBucketShardsFail.md'
        - alert: PostinoBucketPinOld
          expr: max by (namespace) (postino_store_bucket_oldest_pin_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 7776000
          for: 1h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'an old backup pins objects in the bucket'
            description: 'Deleted mail stays in the bucket. If that backup no longer exists, release its pin with postino bucket unpin.'
            runbook_url: 'deploy/runbooks/PostinoBucketPinOld.md'
        - alert: PostinoBucketNotAdopted
          expr: sum by (namespace) (postino_store_bucket_bytes{state="foreign", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 1d
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'this restored cluster has not adopted the objects of the original'
            description: 'It never deletes them, so deleted mail stays in the bucket. Run postino bucket adopt once the original cluster is gone for good.'
            runbook_url: 'deploy/runbooks/PostinoBucketNotAdopted.md'
        - alert: PostinoBucketCopy
          expr: sum by (namespace) (postino_store_bucket_copy_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 5m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'this cluster is a clone, or was rolled back'
            description: 'Another copy owns the objects in the bucket, so this one moves and deletes nothing. Run postino bucket adopt only once the other copy is gone for good.'
            runbook_url: 'deploy/runbooks/PostinoBucketCopy.md'
    - name: postino-archive
      rules:
        - alert: PostinoArchiveBehind
          expr: |
            max by (namespace) (postino_store_archive_lag_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 60
              or min by (namespace) (postino_store_archive_available{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 0
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the log archive is behind, or a store cannot reach it'
            description: 'Mail flows, but the loss of the cluster would lose what is not archived. postino archive status gives the reason.'
            runbook_url: 'deploy/runbooks/PostinoArchiveBehind.md'
        - alert: PostinoArchiveGap
          expr: |
            max by (namespace) (postino_store_archive_gap{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
              or sum by (namespace) (increase(postino_store_archive_gaps_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 0
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the log archive has a gap'
            description: 'No time from its start until the next base backup can be restored, and a standby stops before it.'
            runbook_url: 'deploy/runbooks/PostinoArchiveGap.md'
        - alert: PostinoArchiveDamaged
          expr: sum by (namespace) (increase(postino_store_archive_damage_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 0
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'a segment or a base backup of the log archive is missing or damaged'
            description: 'The times that need it cannot be restored. postino archive status names it.'
            runbook_url: 'deploy/runbooks/PostinoArchiveDamaged.md'
        - alert: PostinoArchiveBaseFails
          expr: max by (namespace) (postino_store_archive_base_failing{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 1h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'base backups or pruning of the log archive fail'
            description: 'The archive grows and keeps purged mail, and a restore takes longer. postino archive status gives the reason.'
            runbook_url: 'deploy/runbooks/PostinoArchiveBaseFails.md'
        - alert: PostinoArchiveNotOwned
          expr: max by (namespace) (postino_store_archive_standing{standing=~"unclaimed|foreign|lost", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 15m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'this cluster does not own its log archive, and archives nothing'
            description: 'This is expected in a drill. Run postino archive adopt only if this cluster replaces the original.'
            runbook_url: 'deploy/runbooks/PostinoArchiveNotOwned.md'
        - alert: PostinoArchiveFenced
          expr: max by (namespace) (postino_store_archive_standing{standing="fenced", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'another cluster has taken over the log archive'
            description: 'This cluster accepts and delivers no mail. Send clients to the new primary, and keep the volumes of this one.'
            runbook_url: 'deploy/runbooks/PostinoArchiveFenced.md'
        - alert: PostinoArchiveKeysDiffer
          expr: max by (namespace, pod) (postino_store_archive_key_mismatch{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'a store has no key for the log archive, or a key that other stores lack'
            description: 'A store without a key uploads nothing, and a restore needs the key of each store. postino archive status names them.'
            runbook_url: 'deploy/runbooks/PostinoArchiveKeysDiffer.md'
        - alert: PostinoStandbyBehind
          expr: time() - min by (namespace, pod) (postino_store_standby_reach_timestamp_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 120
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: '{{ $labels.pod }} does not keep up with the log archive'
            description: 'A promotion would take longer, or lose mail. postino cluster status on that pod gives the reason.'
            runbook_url: 'deploy/runbooks/PostinoStandbyBehind.md'
        - alert: PostinoStandbyLacksPacks
          expr: max by (namespace) (postino_store_standby_unreadable_packs{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the bucket of the standby lacks old mail'
            description: 'After a promotion, that mail could not be read. postino cluster status on a store gives the reason.'
            runbook_url: 'deploy/runbooks/PostinoStandbyLacksPacks.md'
    - name: postino-queue
      rules:
        - alert: PostinoQueueUnworked
          expr: |
            (sum by (namespace) (postino_queue_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) < 64
              or sum by (namespace) (postino_queue_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
                < max by (namespace) (postino_store_mail_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
              or absent(postino_queue_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              unless on (namespace) postino_store_standby{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}
          for: 5m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'some shards have no queue process'
            description: 'Their messages are not delivered. Check that the queue pods run and reach the store.'
            runbook_url: 'deploy/runbooks/PostinoQueueUnworked.md'
        - alert: PostinoQueueOverdue
          # The store counts messages for a paused site as overdue. Its figure is used only while a shard has no
          # queue process, or while mail is held after a restore.
          expr: |
            max by (namespace) (postino_queue_overdue_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 900
              or max by (namespace) (postino_store_queue_overdue_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 900
                unless sum by (namespace) (postino_queue_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) >= 64
              or max by (namespace) (postino_store_queue_overdue_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 900
                and sum by (namespace) (postino_queue_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
                  < max by (namespace) (postino_store_mail_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
              or max by (namespace) (postino_store_queue_overdue_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 900
                and max by (namespace) (postino_store_queue_held_shards{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'messages are over 15 minutes overdue for a delivery attempt'
            description: 'The queue is overloaded or not running, or remote mail is held after a restore.'
            runbook_url: 'deploy/runbooks/PostinoQueueOverdue.md'
        - alert: PostinoMailLate
          # The short window ends the alert soon after recovery. The count of messages keeps a quiet server from alerting.
          # A queue that delivers nothing has no late deliveries, so overdue messages count too.
          expr: |
            sum by (namespace) (rate(postino_deliveries_total{result="late", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) / sum by (namespace) (rate(postino_deliveries_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h]))
                > 14.4 * (1 - max by (namespace) (postino_delivery_objective_ratio{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              and sum by (namespace) (rate(postino_deliveries_total{result="late", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[5m])) / sum by (namespace) (rate(postino_deliveries_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[5m]))
                > 14.4 * (1 - max by (namespace) (postino_delivery_objective_ratio{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              and sum by (namespace) (increase(postino_delivery_late_messages_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) >= 10
            or max by (namespace) (min_over_time(postino_queue_overdue_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[5m]))
                > max by (namespace) (postino_delivery_objective_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
          for: 2m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'the cluster delays mail far beyond its delivery objective'
            description: 'Remote sites are not the cause. The panel Own delay by step on the queue dashboard names it.'
            runbook_url: 'deploy/runbooks/PostinoMailLate.md'
        - alert: PostinoObjectiveAtRisk
          expr: |
            sum by (namespace) (rate(postino_deliveries_total{result="late", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h])) / sum by (namespace) (rate(postino_deliveries_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h]))
                > 6 * (1 - max by (namespace) (postino_delivery_objective_ratio{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              and sum by (namespace) (rate(postino_deliveries_total{result="late", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m])) / sum by (namespace) (rate(postino_deliveries_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m]))
                > 6 * (1 - max by (namespace) (postino_delivery_objective_ratio{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              and sum by (namespace) (increase(postino_delivery_late_messages_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h])) >= 10
            or sum by (namespace) (rate(postino_deliveries_total{result="late", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[3d])) / sum by (namespace) (rate(postino_deliveries_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[3d]))
                > (1 - max by (namespace) (postino_delivery_objective_ratio{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              and sum by (namespace) (rate(postino_deliveries_total{result="late", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h])) / sum by (namespace) (rate(postino_deliveries_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h]))
                > (1 - max by (namespace) (postino_delivery_objective_ratio{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}))
              and sum by (namespace) (increase(postino_delivery_late_messages_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[3d])) >= 10
          for: 15m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'more deliveries are late than the delivery objective allows'
            description: 'Remote sites are not the cause. The panel Own delay by step on the queue dashboard names it.'
            runbook_url: 'deploy/runbooks/PostinoObjectiveAtRisk.md'
        - alert: PostinoErasurePaused
          # Only the leader of shard 0 reports it. The range bridges elections.
          expr: max by (namespace) (max_over_time(postino_store_erasure_paused{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m])) > 0
          for: 1d
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'erasure has been paused since a restore or a long stop'
            description: 'Retention rules do not apply, and deleted mail does not expire, until postino retention resume.'
            runbook_url: 'deploy/runbooks/PostinoErasurePaused.md'
        - alert: PostinoQueueGrows
          expr: |
            sum by (namespace) (postino_store_queue_letters{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 5000
              and sum by (namespace) (postino_store_queue_letters{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"})
                > 2 * sum by (namespace) (postino_store_queue_letters{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"} offset 1h)
          for: 15m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the queue has doubled within an hour'
            description: 'Messages arrive faster than they are delivered. The usual cause is one account that sends too much, or one site that accepts nothing.'
            runbook_url: 'deploy/runbooks/PostinoQueueGrows.md'
        - alert: PostinoRemoteDeliveryFails
          expr: |
            sum by (namespace) (rate(postino_queue_attempts_total{to="remote", outcome!="delivered", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m]))
              > 0.5 * sum by (namespace) (rate(postino_queue_attempts_total{to="remote", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m]))
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over half of the remote delivery attempts fail'
            description: 'Check that outbound port 25 is open and that the address is not on a block list. postino queue list shows the replies.'
            runbook_url: 'deploy/runbooks/PostinoRemoteDeliveryFails.md'
        - alert: PostinoSiteFails
          expr: |
            sum by (namespace, site) (increase(postino_queue_site_recipients_total{outcome!="delivered", site!="others", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 20
              unless sum by (namespace, site) (increase(postino_queue_site_recipients_total{outcome="delivered", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 0
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'all deliveries to {{ $labels.site }} fail'
            description: 'Every attempt in the last hour failed. postino queue list shows the replies.'
            runbook_url: 'deploy/runbooks/PostinoSiteFails.md'
        - alert: PostinoDnsFails
          expr: |
            sum by (namespace) (rate(postino_routing_dns_lookups_total{outcome="failed", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
              > 0.25 * sum by (namespace) (rate(postino_routing_dns_lookups_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
          for: 15m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over a quarter of the DNS lookups fail'
            description: 'Mail to these domains is deferred. Check the resolver of the routing pods.'
            runbook_url: 'deploy/runbooks/PostinoDnsFails.md'
        - alert: PostinoDirectorySyncFails
          expr: sum by (namespace, outcome) (increase(postino_routing_ldap_syncs_total{outcome=~"failed|stopped", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 2.5
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'LDAP syncs have {{ $labels.outcome }} repeatedly'
            description: 'Disabled users keep their sessions, and new users get no account. Run postino directory list.'
            runbook_url: 'deploy/runbooks/PostinoDirectorySyncFails.md'
        - alert: PostinoSmartHostLoginFails
          # Retries back off, so failures can be far apart.
          expr: sum by (namespace) (increase(postino_queue_secured_connections_total{outcome="login_failed", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 1
          for: 5m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'a smart host rejects the login'
            description: 'Mail through it is deferred. postino queue list shows the reply.'
            runbook_url: 'deploy/runbooks/PostinoSmartHostLoginFails.md'
        - alert: PostinoSocksProxyDown
          # Retries back off, so failures can be far apart.
          expr: sum by (namespace, proxy) (increase(postino_queue_proxy_connections_total{outcome="down", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 1
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the SOCKS proxy {{ $labels.proxy }} is down or rejects the login'
            description: 'Mail leaves through the other proxies of its pool, or is deferred. The log of the queue pods has the cause.'
            runbook_url: 'deploy/runbooks/PostinoSocksProxyDown.md'
        - alert: PostinoWebhookBehind
          expr: max by (namespace) (postino_queue_webhook_lag_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 900
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the webhook is more than 15 minutes behind'
            description: 'Its endpoint fails or is too slow. Mail is not affected. The log of the queue pods has the cause.'
            runbook_url: 'deploy/runbooks/PostinoWebhookBehind.md'
        - alert: PostinoAccountWebhookBehind
          expr: max by (namespace) (max_over_time(postino_store_webhook_lag_seconds{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m])) > 900
          for: 15m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'events for the webhook of an account have waited for more than 15 minutes'
            description: 'Its endpoint fails, refuses some events or is too slow. Mail is not affected. The log of the access pods names the account.'
            runbook_url: 'deploy/runbooks/PostinoAccountWebhookBehind.md'
        - alert: PostinoTlsPolicyFails
          expr: sum by (namespace, policy) (increase(postino_queue_secured_connections_total{outcome="tls_failed", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 5
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'connections fail the TLS policy {{ $labels.policy }}'
            description: 'The messages are deferred and will bounce unless TLS is repaired. postino queue list shows the hosts and the reasons.'
            runbook_url: 'deploy/runbooks/PostinoTlsPolicyFails.md'
        - alert: PostinoDaneOff
          expr: max by (namespace) (postino_routing_dane_off{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 1h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'DANE is off because DNSSEC does not work through the resolver'
            description: 'Mail is delivered without checking TLSA records. Set routing.dns to a resolver that passes DNSSEC records.'
            runbook_url: 'deploy/runbooks/PostinoDaneOff.md'
        - alert: PostinoJournalFails
          expr: sum by (namespace) (increase(postino_queue_journal_reports_total{outcome="quarantined", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 0
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'journal reports cannot be delivered to their archive'
            description: 'They wait in the quarantine, and do not expire. postino quarantine list shows the reason.'
            runbook_url: 'deploy/runbooks/PostinoJournalFails.md'
        - alert: PostinoDkimSigningFails
          expr: sum by (namespace) (increase(postino_queue_dkim_signings_total{outcome="failed", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[15m])) > 0
          for: 20m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'outgoing messages cannot be signed'
            description: 'They are deferred. postino queue list shows the reason.'
            runbook_url: 'deploy/runbooks/PostinoDkimSigningFails.md'
    - name: postino-filters
      rules:
        - alert: PostinoFilterFails
          expr: |
            sum by (namespace, check) (rate(postino_ingress_spam_checks_total{check=~"rspamd|milter", result="error", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
              > 0.25 * sum by (namespace, check) (rate(postino_ingress_spam_checks_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
          for: 10m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'over a quarter of the {{ $labels.check }} checks fail'
            description: 'Mail is deferred, or accepted unscanned if on_failure is accept. The ingress logs give the error.'
            runbook_url: 'deploy/runbooks/PostinoFilterFails.md'
        - alert: PostinoSpamTrainingFails
          expr: |
            sum by (namespace) (increase(postino_access_spam_training_total{outcome="failed", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h])) > 2
              unless sum by (namespace) (increase(postino_access_spam_training_total{outcome=~"spam|ham", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[6h])) > 0
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'rspamd has learned nothing for six hours, and training fails'
            description: 'Check the controller password, and that Valkey or Redis is running. The access logs give the error.'
            runbook_url: 'deploy/runbooks/PostinoSpamTrainingFails.md'
        - alert: PostinoDnsListFails
          expr: |
            sum by (namespace, list) (rate(postino_ingress_dns_list_lookups_total{result="error", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m]))
              > 0.5 * sum by (namespace, list) (rate(postino_ingress_dns_list_lookups_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[30m]))
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over half of the lookups in {{ $labels.list }} fail'
            description: 'The list has no effect. Many lists refuse queries from public resolvers.'
            runbook_url: 'deploy/runbooks/PostinoDnsListFails.md'
        - alert: PostinoVerificationFails
          expr: |
            sum by (namespace) (rate(postino_ingress_authentication_results_total{method="dmarc", result="temperror", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[15m]))
              > 0.25 * sum by (namespace) (rate(postino_ingress_authentication_results_total{method="dmarc", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[15m]))
          for: 30m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'DMARC ends in temperror for over a quarter of the incoming messages'
            description: 'Forged mail may be accepted, and genuine mail deferred. Check the resolver of the routing pods.'
            runbook_url: 'deploy/runbooks/PostinoVerificationFails.md'
        - alert: PostinoClientsHidden
          expr: max by (namespace) (postino_ingress_clients_hidden{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 1
          for: 15m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'outside mail keeps coming from private addresses'
            description: 'SPF fails, and DMARC may refuse genuine mail. Use externalTrafficPolicy Local or the PROXY protocol.'
            runbook_url: 'deploy/runbooks/PostinoClientsHidden.md'
        - alert: PostinoRecipientLimitReached
          expr: sum by (namespace) (increase(postino_ingress_letters_limited_total{of="recipients", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[1h])) > 0
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'an account has reached its recipient limit'
            description: 'Its password may be stolen. The ingress logs name the account.'
            runbook_url: 'deploy/runbooks/PostinoRecipientLimitReached.md'
    - name: postino-clients
      rules:
        - alert: PostinoIngressRefusesTemporarily
          # A transaction without an accepted recipient is not counted as a message.
          expr: |
            sum by (namespace) (rate(postino_ingress_letters_total{outcome="temporary_failure", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
              > 0.05 * sum by (namespace) (rate(postino_ingress_letters_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
              or sum by (namespace) (rate(postino_ingress_recipients_unresolved_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
                > 0.05 * sum by (namespace) (rate(postino_ingress_recipients_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over 5 % of the messages or recipients get a 4xx reply'
            description: 'Calls to the store or to routing time out.'
            runbook_url: 'deploy/runbooks/PostinoIngressRefusesTemporarily.md'
        - alert: PostinoIngressSlow
          expr: |
            histogram_quantile(0.95, sum by (namespace, le) (rate(postino_ingress_acceptance_duration_seconds_bucket{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))) > 5
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over 5 % of the messages wait more than 5 s for a reply'
            description: 'Senders may time out and send duplicates. Store commits are slow: see the store dashboard.'
            runbook_url: 'deploy/runbooks/PostinoIngressSlow.md'
        - alert: PostinoImapFails
          expr: |
            sum by (namespace) (rate(postino_access_imap_commands_total{result="FAILED", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
              > 0.02 * sum by (namespace) (rate(postino_access_imap_commands_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over 2 % of the IMAP commands fail because the store is unavailable'
            description: 'Users see errors. Check that all shards have leaders and that the access pods reach them.'
            runbook_url: 'deploy/runbooks/PostinoImapFails.md'
        - alert: PostinoLogInsFail
          expr: |
            sum by (namespace) (rate(postino_access_imap_logins_total{result!="ok", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m])) > 5
              or sum by (namespace) (rate(postino_access_pop3_logins_total{result!="ok", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m])) > 5
              or sum by (namespace) (rate(postino_ingress_logins_total{outcome!="accepted", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m])) > 5
          for: 15m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over 5 IMAP, POP3 or SMTP logins fail per second'
            description: 'Passwords are being guessed, or the store does not answer.'
            runbook_url: 'deploy/runbooks/PostinoLogInsFail.md'
        - alert: PostinoConnectionsRejected
          expr: |
            sum by (namespace, pod, listener) (rate({__name__=~"postino_(ingress|access_imap|access_pop3|access_page|access_web)_connections_rejected_total", reason=~"listener_full|not_accepted", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[5m])) > 0
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: '{{ $labels.pod }} rejects {{ $labels.listener }} connections'
            description: 'It has reached net.connections or the open file limit.'
            runbook_url: 'deploy/runbooks/PostinoConnectionsRejected.md'
    - name: postino-processes
      rules:
        - alert: PostinoTierMissing
          # Pods that do not run say nothing. Alerts above see to those of the store and the queue.
          expr: |
            label_replace(absent(postino_build_info{roles=~".*routing.*", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}), "tier", "routing", "", "")
              or label_replace(absent(postino_build_info{roles=~".*ingress.*", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}), "tier", "ingress", "", "")
              or label_replace(absent(postino_build_info{roles=~".*access.*", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}), "tier", "access", "", "")
          for: 5m
          labels: {severity: critical, release: "mail"}
          annotations:
            summary: 'no {{ $labels.tier }} pod is scraped'
            description: 'Without ingress or routing, no mail is accepted. Without access, users cannot read mail. Check that the pods run.'
            runbook_url: 'deploy/runbooks/PostinoTierMissing.md'
        - alert: PostinoNotReady
          expr: max by (namespace, pod) (postino_ready{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) == 0 unless on (namespace) postino_store_standby{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: '{{ $labels.pod }} is running but not ready'
            description: '/readyz on its port 2080 gives the reason.'
            runbook_url: 'deploy/runbooks/PostinoNotReady.md'
        - alert: PostinoEndpointDown
          # A PodMonitor sets "endpoint" itself, so Prometheus renames the metric's label.
          expr: |
            max by (namespace, role, endpoint) (
              label_replace(postino_client_endpoint_down{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}, "endpoint", "$1", "exported_endpoint", "(.+)")
            ) == 1
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'clients skip the {{ $labels.role }} endpoint {{ $labels.endpoint }}'
            description: 'It does not answer their probes. Check that its process runs, and that its gRPC port is open to them.'
            runbook_url: 'deploy/runbooks/PostinoEndpointDown.md'
        - alert: PostinoCallsFail
          expr: |
            sum by (namespace, service) (rate(postino_grpc_requests_total{code=~"INTERNAL|UNKNOWN|DATA_LOSS|DEADLINE_EXCEEDED|UNAVAILABLE", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
              > 0.05 * sum by (namespace, service) (rate(postino_grpc_requests_total{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[10m]))
          for: 10m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'over 5 % of the calls to {{ $labels.service }} fail'
            description: 'The overview dashboard shows the methods and the start time. The logs of the serving pods give the error.'
            runbook_url: 'deploy/runbooks/PostinoCallsFail.md'
        - alert: PostinoCertificateExpires
          expr: |
            min by (namespace, certificate) (postino_certificate_expiry_timestamp_seconds{certificate="mail", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) - time() < 604800
              or min by (namespace, certificate) (postino_certificate_expiry_timestamp_seconds{certificate="grpc", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) - time() < 14400
          for: 5m
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the {{ $labels.certificate }} certificate expires soon'
            description: 'Renewal is overdue. After expiry, TLS connections from clients or between pods fail.'
            runbook_url: 'deploy/runbooks/PostinoCertificateExpires.md'
        - alert: PostinoAcmeNamesMissing
          expr: max by (namespace) (postino_access_acme_missing_names{namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}) > 0
          for: 2h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'the ACME certificate lacks names'
            description: 'Clients reject the certificate at these names. The access logs give the reason for each.'
            runbook_url: 'deploy/runbooks/PostinoAcmeNamesMissing.md'
        - alert: PostinoAcmeOrdersFail
          # Orders back off to one in 12 hours.
          expr: |
            sum by (namespace) (increase(postino_access_acme_orders_total{outcome="failed", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[2d])) > 2
              unless sum by (namespace) (increase(postino_access_acme_orders_total{outcome="issued", namespace="post", pod=~"mail-postino-(store|routing|queue|ingress|access)-.+"}[2d])) > 0
          for: 2h
          labels: {severity: warning, release: "mail"}
          annotations:
            summary: 'ACME orders keep failing'
            description: 'The certificate is not renewed. The access logs give the reason.'
            runbook_url: 'deploy/runbooks/PostinoAcmeOrdersFail.md'

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef:
    name: mail-postino-routing
  pollingInterval: 30
  minReplicaCount: 2
  maxReplicaCount: 6
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          # A pod that goes ends its sessions: not for every dip.
          stabilizationWindowSeconds: 300
          policies:
            - {type: Pods, value: 1, periodSeconds: 60}
  triggers:
    - type: cpu
      metricType: Utilization
      metadata:
        value: "70"
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring:9090
        query: sum({__name__=~"postino_grpc_requests_in_flight", namespace="post", pod=~"mail-postino-routing-.+"})
        threshold: "200"

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef:
    name: mail-postino-queue
  pollingInterval: 30
  minReplicaCount: 2
  maxReplicaCount: 6
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          # A pod that goes ends its sessions: not for every dip.
          stabilizationWindowSeconds: 600
          policies:
            - {type: Pods, value: 1, periodSeconds: 60}
  triggers:
    - type: cpu
      metricType: Utilization
      metadata:
        value: "70"
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring:9090
        query: sum({__name__=~"postino_queue_waiting_letters", namespace="post", pod=~"mail-postino-queue-.+"})
        threshold: "5000"

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef:
    name: mail-postino-ingress
  pollingInterval: 30
  minReplicaCount: 2
  maxReplicaCount: 20
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          # A pod that goes ends its sessions: not for every dip.
          stabilizationWindowSeconds: 300
          policies:
            - {type: Pods, value: 1, periodSeconds: 60}
  triggers:
    - type: cpu
      metricType: Utilization
      metadata:
        value: "70"
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring:9090
        query: sum({__name__=~"postino_ingress_sessions", namespace="post", pod=~"mail-postino-ingress-.+"})
        threshold: "500"
    - metadata:
        desiredReplicas: "6"
        end: 0 12 * * 1
        start: 0 8 * * 1
        timezone: Europe/Vienna
      type: cron

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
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
  scaleTargetRef:
    name: mail-postino-access
  pollingInterval: 30
  minReplicaCount: 2
  maxReplicaCount: 10
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          # A pod that goes ends its sessions: not for every dip.
          stabilizationWindowSeconds: 900
          policies:
            - {type: Pods, value: 1, periodSeconds: 60}
  triggers:
    - type: cpu
      metricType: Utilization
      metadata:
        value: "70"
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring:9090
        query: sum({__name__=~"postino_access_imap_sessions|postino_access_pop3_sessions", namespace="post", pod=~"mail-postino-access-.+"})
        threshold: "5000"

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-account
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: account
  rules:
    - backendRefs:
        - {name: mail-postino-account, port: 443}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-imap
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: imap
  rules:
    - backendRefs:
        - {name: mail-postino-imap, port: 143}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-imaps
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: imaps
  rules:
    - backendRefs:
        - {name: mail-postino-imap, port: 993}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-managesieve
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: managesieve
  rules:
    - backendRefs:
        - {name: mail-postino-managesieve, port: 4190}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-pop3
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: pop3
  rules:
    - backendRefs:
        - {name: mail-postino-pop3, port: 110}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-pop3s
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: pop3s
  rules:
    - backendRefs:
        - {name: mail-postino-pop3, port: 995}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-smtp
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: smtp
  rules:
    - backendRefs:
        - {name: mail-postino-smtp, port: 25}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-submission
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: submission
  rules:
    - backendRefs:
        - {name: mail-postino-submission, port: 587}

---
# Source: postino/templates/objects.yaml
# _gateway.yaml
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: TCPRoute
metadata:
  name: mail-postino-submissions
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
  parentRefs:
    - name: edge
      namespace: gateways
      sectionName: submissions
  rules:
    - backendRefs:
        - {name: mail-postino-submission, port: 465}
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
imagePullSecrets:
  - name: pull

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
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  access.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access]
    message_memory = "192 MiB"
  
    [access.imap]
    cache = "158 MiB"
  
    [access.rates]
    exempt = []
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [ingress_client]
    endpoints = ["http://mail-postino-submit.post.svc.cluster.example:2090"]
  
    [jmap]
    index_memory = "158 MiB"
  
    [listen]
    account = "[::]:2443"
    admin = "off"
    console = "[::]:2481"
    http = "[::]:2080"
    imap = "[::]:2143"
    imaps = "[::]:2993"
    managesieve = "[::]:2190"
    pop3 = "[::]:2110"
    pop3s = "[::]:2995"
    web = "[::]:2480"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"
  
    [web]
    hostname = "web.mail.example.org"
    imap_hostname = "mail.example.org"
    pop3_hostname = "mail.example.org"
    proxies = ["10.244.0.0/16"]
    submission_hostname = "mail.example.org"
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
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
    message_memory = "256 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "[::]:2080"
    smtp = "[::]:2525"
    submission = "[::]:2587"
    submissions = "[::]:2465"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"
  queue.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
    local_memory = "8 MiB"
    waiting_messages = 20000
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1
  refused-rollback.txt: |
    A refused rollback changes nothing, but Helm may leave it pending, which blocks upgrades. This command removes its record:
      kubectl -n post delete secret -l owner=helm,name=mail,status=pending-rollback
  routing.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    cached_domains = 100000
    own_addresses = ["192.0.2.25"]
    postmaster = "postmaster@example.org"
  
    [routing_client]
    call_timeout = "25s"
  
    [store]
    filed_ttl = "30d"
    message_limit = "100 MiB"
    quota_size = "10 GiB"
  
    [store.database]
    block_cache = "256 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1
  store.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [access.training]
    password = "file:/etc/postino/rspamd/password"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11334"
  
    [auth]
    cache_entries = 50000
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = false
    max_streams = 10000
  
    [grpc.tls]
    authorities = "/etc/postino/grpc/ca.crt"
    certificate = "/etc/postino/grpc/tls.crt"
    key = "/etc/postino/grpc/tls.key"
    reload = "30s"
    trust_domain = "mail.example"
  
    [ingress]
    from_check = "owned"
    max_size = "80 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.rspamd]
    max_size = "1 GiB"
    url = "http://mail-postino-rspamd.post.svc.cluster.example:11333"
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "30s"
    per_address = 50
    proxy_protocol_from = ["192.0.2.0/24","2001:db8::/32"]
  
    [public]
    account = "account.example.org"
    imap = "mail.example.org"
    managesieve = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    pop3 = "mail.example.org"
    submission = "mail.example.org"
    web = "web.mail.example.org"
  
    [public.ports]
    account = 443
    imap = 143
    imaps = 993
    managesieve = 4190
    pop3 = 110
    pop3s = 995
    smtp = 25
    submission = 587
    submissions = 465
    web = 443
  
    [queue]
    delay_notice = "4h"
    jitter = 0.5
    lifetime = "20d"
  
    [queue.remote]
    site_limit = 10
  
    [routing]
    own_addresses = ["192.0.2.25"]
  
    [routing_client]
    call_timeout = "25s"
    endpoints = ["http://mail-postino-routing.post.svc.cluster.example:2090"]
  
    [store]
    filed_ttl = "30d"
    join = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
    join_unlisted = true
    message_limit = "100 MiB"
    quota_size = "10 GiB"
    shards = 64
  
    [store.database]
    block_cache = "256 MiB"
    reserve = "5242880 KiB"
    write_buffer = "64 MiB"
  
    [store.raft]
    heartbeat = "200ms"
  
    [store.tracking]
    refusals_size = "91022 KiB"
    size = "728176 KiB"
  
    [store_client]
    call_timeout = "20s"
    endpoints = ["http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090","http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"]
  
    [telemetry]
    export_queue = 4096
    format = "text"
    log = "info,openraft=error"
    otlp_endpoint = "http://mail-postino-jaeger.post.svc.cluster.example:4317"
    sampling = 0.1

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
  mail-postino-store-53b02ee17f: "5"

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
    team: mail
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: postman
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  imagePullSecrets:
    - name: pull
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  nodeSelector:
    disk: nvme
  tolerations:
    - key: mail
      operator: Exists
    - key: store
      operator: Exists
  containers:
    - name: check
      image: "registry.example/postino:1.2.3"
      imagePullPolicy: IfNotPresent
      command: [bash, /scripts/check.sh]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: GREETS
          value: "imap=mail-postino-imap.post.svc.cluster.example:143=*_OK pop3=mail-postino-pop3.post.svc.cluster.example:110=+OK smtp=mail-postino-smtp.post.svc.cluster.example:25=220_mail.example.org submission=mail-postino-submission.post.svc.cluster.example:587=220_mail.example.org"
        - name: STORES
          value: "http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"
        - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
        - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
        - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
        - {name: POSTINO_TRUST_DOMAIN, value: mail.example}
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
    team: mail
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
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
  imagePullSecrets:
  - name: pull
  nodeSelector:
    disk: nvme
  securityContext:
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 10001
    runAsNonRoot: true
    runAsUser: 10001
    seccompProfile:
      type: RuntimeDefault
  tolerations:
  - key: mail
    operator: Exists
  - key: store
    operator: Exists
  containers:
    - name: store
      image: "registry.example/postino:1.2.3"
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
          value: $(POD_NAME).mail-postino-store.post.svc.cluster.example:2090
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
          value: mail.example
        - name: TZ
          value: Europe/Vienna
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
      image: "registry.example/postino:1.2.3"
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
        - name: TZ
          value: UTC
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
      image: "registry.example/postino:1.2.3"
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
        - name: TZ
          value: UTC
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
      image: "registry.example/postino:1.2.3"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","ingress"]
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
        - name: TZ
          value: UTC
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
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE),$(OTEL_RESOURCE_ATTRIBUTES)
      envFrom:
        - secretRef:
            name: more
            optional: true
        - prefix: SOURCE_0_
          secretRef:
            name: more
            optional: true
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: access
      image: "registry.example/postino:1.2.3"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","access"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: TZ
          value: UTC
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
    team: mail
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: postman
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  imagePullSecrets:
    - name: pull
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  nodeSelector:
    disk: nvme
  tolerations:
    - key: mail
      operator: Exists
    - key: store
      operator: Exists
  containers:
    - name: guard
      image: "registry.example/postino:1.2.3"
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
          value: "http://mail-postino-store-0.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-1.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-2.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-3.mail-postino-store.post.svc.cluster.example:2090 http://mail-postino-store-4.mail-postino-store.post.svc.cluster.example:2090"
        - name: WHEN_SCALED
          value: "Retain"
        - {name: POSTINO_CERTIFICATE, value: /etc/postino/admin/tls.crt}
        - {name: POSTINO_KEY, value: /etc/postino/admin/tls.key}
        - {name: POSTINO_AUTHORITIES, value: /etc/postino/admin/ca.crt}
        - {name: POSTINO_TRUST_DOMAIN, value: mail.example}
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
    team: mail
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
  imagePullSecrets:
    - name: pull
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  nodeSelector:
    disk: nvme
  tolerations:
    - key: mail
      operator: Exists
    - key: store
      operator: Exists
  containers:
    - name: workloads
      image: "registry.example/postino:1.2.3"
      imagePullPolicy: IfNotPresent
      command:
        - bash
        - -c
        - 'postino workloads-hook "$@" || echo "warning: $ADVICE"'
        - workloads-hook
      args:
        - --refresh=app.kubernetes.io/component in (store,routing,queue,ingress,access),app.kubernetes.io/instance=mail,app.kubernetes.io/name=postino
        - --restore=deployments/mail-postino-routing=1
        - --restore=deployments/mail-postino-queue=1
        - --restore=deployments/mail-postino-ingress=1
        - --restore=deployments/mail-postino-access=1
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
    team: mail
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
  imagePullSecrets:
    - name: pull
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  nodeSelector:
    disk: nvme
  tolerations:
    - key: mail
      operator: Exists
    - key: store
      operator: Exists
  containers:
    - name: workloads
      image: "registry.example/postino:1.2.3"
      imagePullPolicy: IfNotPresent
      command:
        - bash
        - -c
        - postino workloads-hook "$@" || { echo "REFUSED. $ADVICE"; exit 1; }
        - workloads-hook
      args:
        - --disown=statefulsets/mail-postino-store
        - --disown=deployments/mail-postino-routing
        - --record=deployments/mail-postino-routing
        - --disown=deployments/mail-postino-queue
        - --record=deployments/mail-postino-queue
        - --disown=deployments/mail-postino-ingress
        - --record=deployments/mail-postino-ingress
        - --disown=deployments/mail-postino-access
        - --record=deployments/mail-postino-access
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

