# Only a relay: applications in the cluster send without a login, and Postino signs, queues and delivers their mail.
# Four pods, no load balancer. It needs cert-manager, and a network plugin that enforces network policies.
#
#   helm upgrade --install mail charts/postino -n mail --create-namespace -f relay.yaml --wait --wait-for-jobs

hostname: relay.example.org
image: {repository: registry.example/postino}
# Each domain gets a DKIM key. Mail and bounces for a send-only domain go to its MX, where the mailboxes are.
provision:
  domains: [example.org]
  sendOnlyDomains: [example.org]

relay:
  enabled: true
  # The applications' namespace.
  from:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: shop}
  # The pod network.
  networks: [10.0.0.0/8]
  senderDomains: [example.org]

# If outgoing port 25 is blocked. First create the namespace, and in it a Secret with the key "password".
# smartHost: {host: smtp.example.net, username: postino, existingSecret: smart-host}
config:
  # The name of the sending address, in EHLO and reverse DNS.
  public: {helo: relay.example.org}

# Only the applications see this certificate, if they use STARTTLS.
tls: {selfSigned: true}
services:
  smtp: {enabled: false}
  submission: {enabled: false}
  imap: {enabled: false}
  pop3: {enabled: false}

# One store has no replica: its volume holds the only copy of the queue and the DKIM keys.
store:
  replicas: 1
  persistence: {size: 10Gi}
  resources: {requests: {cpu: 100m, memory: 512Mi}, limits: {memory: 1Gi}}
cluster: {shards: 4}
routing: {replicas: 1}
queue: {replicas: 1}
ingress: {replicas: 1}
access: {replicas: 0}
