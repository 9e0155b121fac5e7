# Every value with its default. values.schema.json refuses what is not here.

# ---- What must be set ------------------------------------------------------------------------

# The name of the mail server: in greetings and trace headers, and what your MX records point to.
hostname: ""

# The certificate of SMTP, IMAP and POP3, for `hostname` and the names of the `services`. Exactly one of the five.
tls:
  # A Secret of type kubernetes.io/tls.
  existingSecret: ""
  # cert-manager makes it.
  certManager:
    enabled: false
    issuerRef:
      name: ""
      kind: Issuer
      group: cert-manager.io
    # Names besides those.
    dnsNames: []
    duration: 2160h
    renewBefore: 720h
  # PEM texts; the chart makes the Secret.
  certificate: ""
  key: ""
  # Postino gets it from Let's Encrypt, or the CA in config.acme, and you accept that CA's terms. Port 443 of every
  # name must lead to services.web: see README.md.
  acme: false
  # Every pod makes one of its own: to try things out. Clients will warn.
  selfSigned: false

# ---- Between the pods ------------------------------------------------------------------------
# The services of Postino speak gRPC among themselves. Both sides show a certificate that says which
# role its holder has: store, routing, queue, ingress, access, or admin for the commands of an operator.

grpc:
  tls:
    # cert-manager makes the certificates, unless one of the two settings below says otherwise.
    certManager:
      # Who issues them. Empty: an authority of this release's own. Whoever else can have another one sign
      # such names commands the mail system. It must give its own certificate along, as CA and Vault do, and
      # ACME does not.
      issuerRef:
        name: ""
        kind: Issuer
        group: cert-manager.io
      duration: 2160h
      renewBefore: 720h
    # The Secrets NAME-store, NAME-routing, NAME-queue, NAME-ingress, NAME-access and NAME-admin, each with
    # tls.crt, tls.key and ca.crt. README.md tells how to make them without cert-manager.
    existingSecrets: ""
    # The domain of the names in the certificates.
    trustDomain: postino.internal
  # No certificates and no encryption: whoever reaches port 2090 of a pod reads every mailbox and changes
  # every password. For networks that see to both themselves, as a service mesh does.
  insecure: false

# ---- The system ------------------------------------------------------------------------------

# Domains that you will take mail for: for the DNS records that NOTES prints, and the names of services.web.
domains: []
# Where mail to <postmaster> and postmaster@DOMAIN goes that has no account: an address, or empty: to
# the oldest account there is.
postmaster: ""

# Sends all mail through this server, with verified TLS. Most clouds block port 25. More smart hosts, and
# their domains, go into config.outbound.smart_hosts.
smartHost:
  # Empty: mail goes directly to each domain's MX hosts.
  host: ""
  # 465 is implicit TLS; any other port uses STARTTLS.
  port: 587
  # Empty: no login.
  username: ""
  # The Secret with the password, and its key there. Only queue pods mount it, at /etc/postino/smart-host, so its
  # other keys can hold the passwords of more smart hosts.
  existingSecret: ""
  passwordKey: password

# SMTP without AUTH for applications in the cluster, at the ClusterIP Service NAME-relay. Their mail is signed.
relay:
  enabled: false
  port: 25
  # The pods that may connect, as NetworkPolicy peers. Required.
  from: []
  # The networks of those pods, which ingress checks too. Required.
  networks: []
  # Domains of envelope sender and From: DOMAIN, .DOMAIN for its subdomains, or "@hosted". Required.
  senderDomains: []

# LMTP for a mail server in front, at the ClusterIP Service NAME-lmtp. `from` and `networks` as for relay.
lmtp:
  enabled: false
  port: 24
  from: []
  networks: []

# Private CAs that routing and the queue trust besides the system's: for smart hosts, MTA-STS and the TLS policy
# "verify". Pods read them at startup.
outboundCa:
  # A ConfigMap with PEM certificates, and its key there.
  existingConfigMap: ""
  key: ca.crt

cluster:
  # Mail shards. Fixed for the life of the cluster.
  shards: 64
  # Whether a Job makes the cluster at the first install, and takes new store pods in when
  # store.replicas grows. It never removes one.
  init: true
  # How long that Job may take.
  initDeadlineSeconds: 900
  # A backup that the new cluster begins with: the name of its directory on the volume of `backup`. It only
  # counts at the first install.
  restore: ""

# Settings of the binary, by section, as `postino config default` prints them. Units as there:
# "50 MiB", "5d". The chart sets the rest: addresses, endpoints, hostname, TLS, shards, drain. And loopback is
# not trusted by default: auth.plaintext is "never", and auth.throttle.exempt, ingress.rates.exempt,
# ingress.authentication.exempt, ingress.spam.allow_networks and access.rates.exempt are empty.
config: {}
#  ingress:
#    max_size: 25 MiB
#    authentication:
#      dmarc: enforce
#      trusted_arc_sealers: [lists.example.net]
#    spam:
#      dns_lists: ["block.example*6", "allow.example*-4"]
#      no_reverse_dns: 2
#      greylist: true
#    rates:
#      user_recipients_per_day: 500
#  routing:
#    dns: 192.0.2.53:53    # Your own recursive resolver, for DNS lists and DANE.
#  outbound:
#    tls_policy: {bank.example: verify}
#  auth:
#    concurrency: 8    # Passwords that a pod checks at once: 19 MiB each (auth.argon2.memory), of its limit.
#  queue:
#    lifetime: 3d
#    remote:
#      site_limit: 10

# How long sessions, and work under way, may go on when a pod stops.
drainSeconds: 20
# How long a stopping pod of ingress or access still takes clients, so that load balancers have noticed. The
# other tiers do so for 5 s at most.
preStopSeconds: 30

# Networks of load balancers that send a PROXY header (version 1 or 2) to the client ports. From
# these, and only from these, the header is demanded.
proxyProtocol:
  trustedNetworks: []

network:
  # The family of the pods' first address.
  ipFamily: IPv4
  # Whether clients come over the other family as well.
  dualStack: false

nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local

image:
  repository: localhost/postino
  # Empty: the chart's appVersion.
  tag: ""
  # sha256:…; wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

serviceAccount:
  create: true
  # Empty: the name of the release.
  name: ""
  annotations: {}

# ---- The tiers -------------------------------------------------------------------------------
# Every tier has the keys of `podDefaults` too; a tier's own win, and lists are added. Of two things with one name,
# the tier's is kept.
# autoscaling.metrics are further metrics of the HorizontalPodAutoscaler, as it takes them; with KEDA (see
# `keda`) there are further triggers instead. perPod is how many letters under way (queue), open sessions
# (ingress, access) or calls under way (routing) one pod is for: with KEDA, or with `customMetrics`, which
# counts IMAP and POP3 each by itself.

podDefaults:
  annotations: {}
  labels: {}
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  # Without a podAntiAffinity, pods of one tier keep away from each other's nodes if they can.
  affinity: {}
  # Empty: spread evenly over zones, if that is possible.
  topologySpreadConstraints: []
  priorityClassName: ""
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []

store:
  # 1, 3, 5 or 7: an even number bears no more losses than the odd one below it. More is possible
  # later, fewer is not: `helm upgrade` refuses.
  replicas: 3
  # `helm upgrade` refuses while a store pod is not ready, unless this is the revision that it would make. The
  # refusal names it.
  repairRevision: 0
  # How long a start may take: the store reads its log, which is kept within limits.
  startupSeconds: 600
  persistence:
    size: 20Gi
    # Empty: the cluster's default class.
    storageClassName: ""
    accessModes: [ReadWriteOnce]
    annotations: {}
    labels: {}
    # What happens to the volumes: Retain or Delete.
    whenDeleted: Retain
    whenScaled: Retain
  # Required: no two store pods on one node. Preferred: if possible.
  antiAffinity: Preferred
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  networkPolicy: {extraIngress: [], extraEgress: []}

routing:
  replicas: 2
  startupSeconds: 60
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 6, targetCPUUtilizationPercentage: 70, metrics: [], perPod: 200, triggers: [], scaleDownStabilizationSeconds: 300}
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  networkPolicy: {extraIngress: [], extraEgress: []}

queue:
  replicas: 2
  startupSeconds: 60
  resources:
    requests: {cpu: 200m, memory: 256Mi}
    limits: {memory: 1Gi}
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 6, targetCPUUtilizationPercentage: 70, metrics: [], perPod: 20000, triggers: [], scaleDownStabilizationSeconds: 600}
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  networkPolicy: {extraIngress: [], extraEgress: []}

ingress:
  replicas: 2
  startupSeconds: 60
  resources:
    requests: {cpu: 200m, memory: 256Mi}
    limits: {memory: 1Gi}
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, targetCPUUtilizationPercentage: 70, metrics: [], perPod: 500, triggers: [], scaleDownStabilizationSeconds: 300}
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  networkPolicy: {extraIngress: [], extraEgress: []}

access:
  replicas: 2
  startupSeconds: 60
  resources:
    requests: {cpu: 200m, memory: 256Mi}
    limits: {memory: 1Gi}
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, targetCPUUtilizationPercentage: 70, metrics: [], perPod: 5000, triggers: [], scaleDownStabilizationSeconds: 900}
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  networkPolicy: {extraIngress: [], extraEgress: []}

# Has the HorizontalPodAutoscalers go by perPod, too, and not only by CPU. For clusters in which Kubernetes sees
# the metrics that Prometheus has (custom.metrics.k8s.io), as by prometheus-adapter with its default rules.
customMetrics:
  enabled: false

# Has KEDA scale the tiers whose autoscaling is enabled, by a ScaledObject each in the place of the
# HorizontalPodAutoscaler: by CPU, and by Postino's own metrics.
keda:
  enabled: false
  # The Prometheus that has these metrics, http://HOST:PORT. Empty: CPU only.
  prometheus: ""
  # Seconds between two looks.
  pollingInterval: 30

# ---- Content filtering -----------------------------------------------------------------------

# An rspamd that scans all mail, and a Valkey for what it learns. While no rspamd pod answers, mail is deferred
# (config.ingress.rspamd.on_failure).
rspamd:
  enabled: false
  image: rspamd/rspamd:3.14.3
  replicas: 2
  # Whether mail that users move into or out of Junk trains the Bayes classifier.
  training: true
  # The Secret with the password of rspamd's controller and of Valkey, and its key there. Empty: the chart generates
  # a password and keeps it across upgrades. Tools that only render, such as Argo CD, need an existing Secret.
  existingSecret: ""
  passwordKey: password
  # Files of rspamd's local.d, by name. null removes one. Postino does the greylisting and the signing.
  config:
    worker-normal.inc: "count = 2;"
    greylist.conf: "enabled = false;"
    dkim_signing.conf: "enabled = false;"
    # Rare tokens expire after 100 days. Valkey evicts them first when it is full.
    classifier-bayes.conf: "expire = 8640000;"
  resources:
    requests: {cpu: 200m, memory: 512Mi}
    limits: {memory: 2Gi}
  # For rspamd and Valkey, on top of the same keys of podDefaults.
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  networkPolicy: {extraIngress: [], extraEgress: []}
  valkey:
    image: valkey/valkey:8.1.10-alpine
    # Keep it at half of the memory limit: a snapshot can double the use.
    maxMemory: 512mb
    resources:
      requests: {cpu: 50m, memory: 128Mi}
      limits: {memory: 1Gi}
    persistence:
      # Empty: the chart creates a claim, which `helm uninstall` leaves.
      existingClaim: ""
      size: 2Gi
      storageClassName: ""

# ---- Backups ---------------------------------------------------------------------------------

# A CronJob that takes backups of the running cluster onto a volume. README.md tells how to restore one.
backup:
  enabled: false
  # As cron has it.
  schedule: "17 2 * * *"
  # The schedule's, as Europe/Vienna. Empty: that of the cluster's controller.
  timeZone: ""
  # So many backups that read only new mail follow a whole one. Deleted mail leaves the volume with the
  # whole ones only.
  increments: 6
  keep:
    # The newest ones.
    count: 14
    # And all that are not older than so many days.
    days: 0
  # Whether each is read back, to the last octet.
  verify: true
  # How long one may take.
  deadlineSeconds: 21600
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}
  persistence:
    # A claim that is there. Empty: the chart makes one, which stays when the release goes.
    existingClaim: ""
    size: 50Gi
    storageClassName: ""
    accessModes: [ReadWriteOnce]
    annotations: {}

# ---- How clients come in ---------------------------------------------------------------------
# One Service per protocol. With externalTrafficPolicy Local the pods see the clients' addresses,
# which limits and logs go by.
#
# hostname is the name at which clients find a Service; smtp has the `hostname` above. Empty: that one, too, unless a
# load balancer gives the Service an address of its own, which then needs a name: imap.mail.example.org.

services:
  smtp:
    enabled: true
    type: LoadBalancer
    externalTrafficPolicy: Local
    ports: {smtp: 25}
    nodePorts: {}
    annotations: {}
    labels: {}
    loadBalancerClass: ""
    loadBalancerIP: ""
    loadBalancerSourceRanges: []
  submission:
    enabled: true
    hostname: ""
    type: LoadBalancer
    externalTrafficPolicy: Local
    ports: {submission: 587, submissions: 465}
    nodePorts: {}
    annotations: {}
    labels: {}
    loadBalancerClass: ""
    loadBalancerIP: ""
    loadBalancerSourceRanges: []
  imap:
    enabled: true
    hostname: ""
    type: LoadBalancer
    externalTrafficPolicy: Local
    ports: {imap: 143, imaps: 993}
    nodePorts: {}
    annotations: {}
    labels: {}
    loadBalancerClass: ""
    loadBalancerIP: ""
    loadBalancerSourceRanges: []
  pop3:
    enabled: true
    hostname: ""
    type: LoadBalancer
    externalTrafficPolicy: Local
    ports: {pop3: 110, pop3s: 995}
    nodePorts: {}
    annotations: {}
    labels: {}
    loadBalancerClass: ""
    loadBalancerIP: ""
    loadBalancerSourceRanges: []
  # HTTPS: the page where users change their password and make app passwords. Off, as in the binary: it lets
  # whoever has a main password change the account from anywhere, which not every site wants.
  account:
    enabled: false
    hostname: ""
    type: LoadBalancer
    externalTrafficPolicy: Local
    ports: {account: 443}
    nodePorts: {}
    annotations: {}
    labels: {}
    loadBalancerClass: ""
    loadBalancerIP: ""
    loadBalancerSourceRanges: []
  # HTTPS: the MTA-STS policy (config.web.mta_sts) and the settings for mail clients, at mta-sts.DOMAIN,
  # autoconfig.DOMAIN and autodiscover.DOMAIN. These are CNAMEs of its hostname.
  web:
    enabled: false
    hostname: ""
    type: LoadBalancer
    externalTrafficPolicy: Local
    ports: {web: 443}
    nodePorts: {}
    annotations: {}
    labels: {}
    loadBalancerClass: ""
    loadBalancerIP: ""
    loadBalancerSourceRanges: []
    # An Ingress for the names of `domains`, in place of a load balancer. The Service then carries plain HTTP on port 80.
    ingress:
      enabled: false
      className: ""
      annotations: {}
      # The networks from which the ingress controller connects, usually the pod network. Their X-Forwarded-For is trusted.
      proxies: []
      # Empty: the Secret of `tls`.
      tlsSecret: ""

# TCPRoutes of the Gateway API, one for each port of the enabled services. The Gateway's listeners
# are named as the ports are: smtp, submission, submissions, imap, imaps, pop3, pop3s, account, web. The
# Services themselves can be of type ClusterIP then.
gateway:
  enabled: false
  name: ""
  # Empty: that of the release.
  namespace: ""

networkPolicy:
  # Everything is denied but the edges that the services use.
  enabled: true
  # Who may come to the client ports; empty: everyone.
  clientsFrom: []
  # Name servers, as egress rules; empty: everyone at port 53, as many clusters have them on the nodes or in the
  # cloud, and the cluster's own pods at theirs. Routing may also ask config.routing.dns.
  dns: []
  # Where the queue delivers to. Smart hosts and the hosts of config.routing.routes are added by their addresses;
  # of those that have names, only the ports are. Routing reaches the same networks at port 443, for MTA-STS,
  # access at the port of the ACME CA, and rspamd at 443 and 11335.
  smtp:
    ports: [25]
    cidrs: [0.0.0.0/0, "::/0"]
    except: []
  # Who may read /metrics; empty: pods of every namespace if monitoring is on, else nobody.
  metricsFrom: []
  # Where telemetry.otlpEndpoint is, as NetworkPolicy peers; empty: everywhere, at its port.
  otlpTo: []

# ---- Seeing what happens ---------------------------------------------------------------------

telemetry:
  # OTLP over gRPC, http://HOST:PORT or https://HOST[:PORT]. Empty: the chart's Jaeger if that is enabled,
  # else nothing. Headers, a private CA and http/protobuf are OTEL_* variables in each role's extraEnv.
  otlpEndpoint: ""
  # The share of new traces that is exported, 0 to 1. Of the others, spans go out from a failure or a
  # deferral on; where it came after the letter was accepted, those of ingress are mostly missing,
  # whose pods know nothing of it. Who needs such traces whole leaves this at 1, and has a collector
  # choose at their end (tail sampling): those with a span whose status is an error, and a share.
  sampling: 1
  # text or json; lines of JSON name their trace where spans are exported.
  logFormat: json
  log: info,openraft=error

# A Jaeger that keeps traces in memory: to look around, not to keep.
jaeger:
  enabled: false
  image: jaegertracing/jaeger:2.11.0
  maxTraces: 50000
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# For the Prometheus operator.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  # Where the pages of deploy/runbooks are that alerts name: better the URL at which you have them.
  runbooks: deploy/runbooks
  # How long before its end there is an alert for a certificate: for that of clients (mail), and for those
  # between the pods (grpc). Empty: a week; of what cert-manager makes for the chart, half of renewBefore if that
  # is less.
  certificateNotice: {mail: "", grpc: ""}
  # How old the last backup may be, which is more than the time between two by backup.schedule. The alert
  # comes six hours later.
  backupAge: 36h
# Grafana's, as a ConfigMap for its sidecar.
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}

# ---- What there is no value for --------------------------------------------------------------

# Any other objects; strings are templates.
extraObjects: []

# Changes to objects of this chart, in their order. Without a name, all of the kind are meant; without a
# kind, all. Maps are merged, and null takes a key away. Of lists of things with names (containers, env,
# volumes …), those of the same name are merged, and "$patch: delete" takes one away; other lists are
# replaced.
patches: []
#  - kind: StatefulSet
#    name: mail-postino-store
#    merge:
#      spec:
#        template:
#          spec:
#            containers:
#              - name: postino
#                env: [{name: TZ, value: UTC}]
