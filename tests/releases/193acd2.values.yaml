# Every value with its default. values.schema.json refuses what is not here.

# ---- What must be set ------------------------------------------------------------------------

# The name of the mail server: in greetings and trace headers, and what your MX records point to.
hostname: ""

# The certificate of SMTP, IMAP and POP3, for `hostname` and the names of the `services`. Exactly one of the four.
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

# Domains that you will take mail for: only for the DNS records that NOTES prints.
domains: []
# Where mail to <postmaster> and postmaster@DOMAIN goes that has no account: an address, or empty: to
# the oldest account there is.
postmaster: ""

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
# not trusted by default: auth.plaintext is "never", and auth.throttle.exempt, ingress.rates.exempt and
# access.rates.exempt are empty.
config: {}
#  ingress:
#    max_size: 25 MiB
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

# TCPRoutes of the Gateway API, one for each port of the enabled services. The Gateway's listeners
# are named as the ports are: smtp, submission, submissions, imap, imaps, pop3, pop3s, account. The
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
  # Where the queue delivers to. The hosts of config.routing.routes are added by their addresses; of those that
  # have names, only the ports are.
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
  # OTLP over gRPC, http://HOST:PORT. Empty: the chart's Jaeger if that is enabled, else nothing.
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
