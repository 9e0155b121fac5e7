# All values, with their defaults. values.schema.json rejects unknown keys.
# values-trial.yaml and values-production.yaml are starting points.

# ---- Required ---------------------------------------------------------------------------------

# The server's name in greetings and Received headers. Your MX records point to it.
hostname: ""

# The certificate for SMTP, IMAP and POP3. It must cover `hostname` and the host names of `services`. Choose one source.
tls:
  # A Secret of type kubernetes.io/tls.
  existingSecret: ""
  # Issued by cert-manager.
  certManager:
    enabled: false
    issuerRef:
      name: ""
      kind: Issuer
      group: cert-manager.io
    # Additional names.
    dnsNames: []
    duration: 2160h
    renewBefore: 720h
    # An RSA certificate beside the ECDSA one, for older mail servers.
    rsa: false
  # PEM text. The chart creates the Secret.
  certificate: ""
  key: ""
  # Postino obtains it from Let's Encrypt, or the CA in config.acme, and you accept that CA's terms. Port 443 of every
  # name must reach services.web: see README.md.
  acme: false
  # Each pod creates its own, for trials. Clients will warn.
  selfSigned: false
  # Beside any source: Secrets of type kubernetes.io/tls for other names or key types, such as RSA.
  extraSecrets: []

# ---- gRPC between the pods --------------------------------------------------------------------
# Pods use mutual TLS. Each certificate names a role: store, routing, queue, ingress, access, or admin for commands.

grpc:
  tls:
    # cert-manager issues the certificates, unless existingSecrets or insecure is set.
    certManager:
      # Empty: a CA for this release only. Anyone who can use this issuer gets admin access. The issuer must supply
      # ca.crt: CA and Vault issuers do, ACME does not.
      issuerRef:
        name: ""
        kind: Issuer
        group: cert-manager.io
      duration: 2160h
      renewBefore: 720h
    # The prefix of the Secrets NAME-store, NAME-routing, NAME-queue, NAME-ingress, NAME-access and NAME-admin, each
    # with tls.crt, tls.key and ca.crt. README.md shows how to create them.
    existingSecrets: ""
    # The trust domain of the SPIFFE IDs in the certificates.
    trustDomain: postino.internal
  # No TLS and no authentication: anyone who can reach port 2090 can read all mail and change any password. Use it only
  # where the network provides both. See "Service meshes" in README.md.
  insecure: false

# ---- Mail -------------------------------------------------------------------------------------

# Your mail domains, for the commands in the notes and the names of services.web. provision.domains creates domains.
domains: []
# The address that receives mail for <postmaster>, and for postmaster@DOMAIN of every domain that has no such address.
# Empty: the oldest account of the domain, then of its organisation, then the quarantine.
postmaster: ""

# A Job applies these at every install and upgrade. Removing an entry deletes nothing.
provision:
  domains: []
  # Those of them whose mailboxes are on another server. Postino signs their mail, and routes mail for them there.
  sendOnlyDomains: []
  # Existing DKIM keys, from Secrets. A new domain without one gets a generated key.
  dkimKeys: []
  #  - {domain: example.org, selector: mail, existingSecret: dkim, key: mail.private}
  accounts: []
  #  - address: alice@example.org
  #    name: Alice Example
  #    existingSecret: alice    # Without it, the chart generates a password into the Secret NAME-passwords.
  #    passwordKey: password
  #    updatePassword: false    # true: reset the password at every upgrade. false: set it at creation only.
  #    quota: 1GiB
  groups: []
  #  - address: team@example.org
  #    name: Team
  #    members: [alice@example.org]    # Exactly these. Without the key, the members stay as they are.
  #    senders: [anyone]               # Or internal (the default), members, or addresses.
  aliases: []
  #  - address: info@example.org
  #    targets: [alice@example.org]
  # Accounts that may use the console, each with either `global` or `domains`.
  administrators: []
  #  - {address: alice@example.org, global: true}
  #  - {address: bob@example.org, domains: [example.org]}

# Whether the notes show the steps of a trial in place of DNS records. values-trial.yaml sets it.
trial: false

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
  # XOAUTH2 in place of the password: set tokenUrl and clientId, or tokenKey. The keys are those of existingSecret.
  oauth:
    tokenUrl: ""
    clientId: ""
    clientSecretKey: client-secret
    # Empty: the client credentials grant.
    refreshTokenKey: ""
    # Empty: the provider's default.
    scope: ""
    # An access token that something else keeps current.
    tokenKey: ""
  # null: as Amazon SES, Microsoft 365, Gmail or SendGrid require, if `host` is theirs.
  # Whether messages get Postino's DKIM signatures.
  sign: null
  # The most recipients in one transaction.
  maxRecipients: null
  # The provider's SPF domain, for the records that `postino domain dns` prints; "" for none.
  spfInclude: null

# Sends all mail through SOCKS5 proxies, so that it leaves from fixed addresses wherever the queue pods run. The
# sources form the pool config.queue.remote.source_pools.socks.
socks:
  sources: []
  # - proxy: 10.0.0.5:1080
  #   address: 192.0.2.10       # The proxy's public address. It serves destinations of this address family.
  #   helo: out1.example.org    # The name in that address's PTR record.
  #   username: postino         # Optional.
  #   passwordKey: password     # Its key in existingSecret.
  # The Secret with the passwords. Only queue pods mount it, at /etc/postino/socks.
  existingSecret: ""
  # The proxies, as NetworkPolicy peers. Empty: each proxy's address, or its port anywhere if it has a host name.
  to: []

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
  # Networks of mail servers that may use any sender, such as an old server that hands over its queue.
  anySender: []
  # false: no STARTTLS, for applications that fail on the certificate.
  starttls: true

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
  # The mail shards of a new cluster. Keep this value; `postino cluster shards` adds more.
  shards: 64
  # Whether a Job creates the cluster, and adds new store pods when store.replicas grows. It never removes a node.
  # After a failed install, the next upgrade creates the cluster. Once the release has had one, the Job only restores.
  init: true
  # The timeout of that Job, and of the Job for `provision`.
  initDeadlineSeconds: 900
  # The backup that a new cluster starts from: its name on the backup volume, or below backup.bucket.url. With Argo
  # CD, remove it and restoreAt after the restore, or `provision` is never applied.
  restore: ""
  # Restore what is intact if the backup is damaged or objects are missing. The Job's log lists the losses.
  restoreSkipDamaged: false
  # In place of a backup: restore a new cluster from `archive` to this time, such as 2026-01-02T11:59:30Z, or "latest".
  restoreAt: ""
  # Restore an encrypted archive although `encryption` is off. The stores then hold the mail unencrypted.
  restoreUnencrypted: false
  # Keeps the feature level from rising above this, so that `helm rollback` stays possible: 13 for 0.6.0. Set it in the
  # same upgrade as the new image, and in each later one. 0: no hold. See deploy/docs/upgrade.md.
  holdLevel: 0

# A hook checks the settings with the new image before an install or upgrade changes anything.
checkSettings: true

# A hook lets upgrades and rollbacks work after an autoscaler or `kubectl scale` has set a number of pods, and applies a
# new log filter in seconds. It uses the API server, with a temporary Role. Turn it off if you may not create Roles.
# See deploy/reference/helm.md.
workloadsHook: true

jobs:
  # Of each container of the hooks, tests and Jobs. Those that read or write backups have backup.resources. The check
  # of the settings has five containers. Add limits.cpu if a ResourceQuota requires it.
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 128Mi}

# Postino's settings, by section and with units as `postino config default` prints them: "50 MiB", "5d". The chart sets
# addresses, endpoints, hostname, TLS, shards and drain itself. It does not trust loopback by default: auth.plaintext is
# "never", and auth.throttle.exempt, ingress.rates.exempt, ingress.authentication.exempt, ingress.spam.allow_networks
# and access.rates.exempt are empty.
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
#    concurrency: 8    # Concurrent password checks in a pod. Each takes 19 MiB (auth.argon2.memory).
#  queue:
#    lifetime: 3d
#    remote:
#      site_limit: 10

# How long sessions and running work may continue when a pod stops.
drainSeconds: 20
# How long a stopping ingress or access pod still accepts clients, until load balancers notice. Other tiers: 5 s at most.
preStopSeconds: 30

# Networks of load balancers that send a PROXY header (version 1 or 2). The header is required from these only,
# also from pods in them: see "PROXY protocol" in README.md.
proxyProtocol:
  trustedNetworks: []

network:
  # The family of the pods' primary address.
  ipFamily: IPv4
  # Whether clients also connect over the other family.
  dualStack: false

nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local
# The storage class of every claim that names none: stores, backups, Valkey and Jaeger. Empty: the cluster's default class.
storageClassName: ""

image:
  repository: localhost/postino
  # Empty: the chart's appVersion. The chart also runs the image of the previous release, but no older one.
  tag: ""
  # sha256:…, which overrides the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

serviceAccount:
  create: true
  # Empty: the name of the release.
  name: ""
  annotations: {}

# ---- Tiers ------------------------------------------------------------------------------------
# Each tier also accepts the keys of podDefaults. Its own values win, and lists are merged by name.
# Caches and buffers follow resources.limits.memory, unless `config` sets them: see "Memory and disk" in README.md.
# autoscaling.metrics adds HorizontalPodAutoscaler metrics, and autoscaling.triggers adds KEDA triggers.
# autoscaling.perPod is the target for one pod, with `keda` or `customMetrics`: waiting messages (queue), open sessions
# (ingress, access) or calls in flight (routing). customMetrics counts IMAP and POP3 sessions separately.

podDefaults:
  annotations: {}
  labels: {}
  # For the five tiers. commonPodAnnotations reaches the other pods too.
  podAnnotations: {}
  # For every pod. Jobs and hooks also get store.podLabels.
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  # Without a podAntiAffinity, the pods of a tier prefer different nodes.
  affinity: {}
  # Empty: spread over zones where possible.
  topologySpreadConstraints: []
  priorityClassName: ""
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []

# Annotations of every pod, including Jobs, hooks, Jaeger, rspamd and Valkey. A tier's podAnnotations win.
commonPodAnnotations: {}

store:
  # 1, or any number from 3. To reduce it, see "Scale" in README.md.
  replicas: 3
  # `helm upgrade` fails while a store pod is not ready, unless this is the number of the new revision. The error gives it.
  repairRevision: 0
  # How long a deleted store pod keeps running while a shard needs it for quorum. 0: it does not wait. With
  # Karpenter, keep it well below the node pool's terminationGracePeriod: see README.md.
  quorumWaitSeconds: 7200
  # The startup timeout. The store replays its log, whose size is bounded.
  startupSeconds: 600
  persistence:
    size: 20Gi
    # The percentage of `size` that the tracking history may take. Lowering it deletes the oldest events. 0: Postino's
    # limits, whatever the size. null: 10 in a new cluster, and unchanged in an existing one.
    trackingPercent: null
    # The percentage of `size` that a store keeps free, and at least 512 MiB. With less, it refuses new data.
    # config.store.database.reserve wins. null: 1 in a new cluster, and unchanged in an existing one.
    reservePercent: null
    # Empty: the top-level storageClassName.
    storageClassName: ""
    accessModes: [ReadWriteOnce]
    annotations: {}
    labels: {}
    # Retain or Delete the volumes when the StatefulSet is deleted or scaled down.
    whenDeleted: Retain
    whenScaled: Retain
  # Required: each store pod needs a node of its own. Preferred: they may share one, whose loss then ends the quorum.
  antiAffinity: Required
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
  # 0 for a relay without mailboxes: see examples/relay.yaml.
  replicas: 2
  startupSeconds: 60
  resources:
    requests: {cpu: 200m, memory: 256Mi}
    limits: {memory: 1Gi}
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, targetCPUUtilizationPercentage: 70, metrics: [], perPod: 5000, triggers: [], scaleDownStabilizationSeconds: 900}
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}
  networkPolicy: {extraIngress: [], extraEgress: []}

# HorizontalPodAutoscalers use perPod as well as CPU. Needs custom.metrics.k8s.io, for example from prometheus-adapter
# with its default rules.
customMetrics:
  enabled: false

# Scales each tier that has autoscaling.enabled with a KEDA ScaledObject, by CPU and Postino's metrics.
keda:
  enabled: false
  # The Prometheus with these metrics, http://HOST:PORT. Empty: CPU only.
  prometheus: ""
  # In seconds.
  pollingInterval: 30

# ---- Content filtering -----------------------------------------------------------------------

# An rspamd that scans all mail, and a Valkey for its statistics. While no rspamd pod answers, mail is deferred
# (config.ingress.rspamd.on_failure).
rspamd:
  enabled: false
  image: docker.io/rspamd/rspamd:4.1.5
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
    image: docker.io/valkey/valkey:8.1.10-alpine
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

# ---- Storage ---------------------------------------------------------------------------------

# Moves old message bodies from the store volumes to an S3-compatible bucket. Backups do not contain these bodies, so
# turn on the bucket's versioning or replication, or backup.withObjects.
objectStorage:
  # s3://BUCKET or s3://BUCKET/PREFIX. Empty: all bodies stay on the volumes.
  url: ""
  # https://HOST[:PORT] or http://HOST[:PORT]. Empty: Amazon S3.
  endpoint: ""
  # Empty: the pod's AWS_REGION, or else us-east-1.
  region: ""
  # The Secret with the access key, and its keys there. Only store pods mount it, and they read it at startup.
  existingSecret: ""
  accessKeyIdKey: AWS_ACCESS_KEY_ID
  secretAccessKeyKey: AWS_SECRET_ACCESS_KEY
  # In place of the Secret: a ServiceAccount for the store pods, for IRSA or EKS Pod Identity.
  serviceAccount:
    create: false
    # An existing one. With `create`, the default is NAME-store.
    name: ""
    annotations: {}
  # A ConfigMap with the PEM certificate of the server's private CA, or its self-signed certificate, and its key there.
  ca: {existingConfigMap: "", key: ca.crt}
  # Use URLs like https://BUCKET.HOST/, and not https://HOST/BUCKET/.
  virtualHosted: false
  # An HTTP proxy that allows CONNECT: http://HOST[:PORT].
  proxy: ""
  # The server that exchanges the ServiceAccount's token for credentials. Empty: AWS STS.
  stsEndpoint: ""
  # AES256, aws:kms or aws:kms:dsse. Empty: the bucket's default.
  serverSideEncryption: ""
  # The KMS key for new objects; it implies aws:kms.
  kmsKeyId: ""
  # The S3 storage class of new objects, such as STANDARD_IA. Empty: the bucket's default.
  storageClass: ""
  # NetworkPolicy egress rules for the server. Empty: the address of the proxy, or else of the endpoint, or its port
  # anywhere if it has a host name. With serviceAccount and no proxy, the same for stsEndpoint, or port 443 anywhere.
  egress: []
  # How long the server may be silent before a request is repeated. Empty: 4s.
  timeout: ""
  # A body moves once its message was received this long ago.
  age: 30d
  # A deleted body leaves the bucket within this time, unless a backup needs it.
  deleteWithin: 30d
  # Memory in each store pod for data that was recently read from the bucket. Empty: it follows the memory limit.
  cacheSize: ""

# Encryption at rest of the store volumes and the backups. The chart never generates a key. If you lose the key, you
# lose all mail and all backups: keep a copy outside the cluster.
encryption:
  # The Secret with the master key, 32 bytes in base64. Only store pods and the backup and restore Jobs mount it.
  existingSecret: ""
  # The master key's name in the Secret. Never change the content under a name: README.md shows how to rotate.
  key: key
  # The names of earlier master keys in the same Secret.
  previousKeys: []

# ---- The mail probe --------------------------------------------------------------------------

# `postino probe` sends a message through ingress, the queue and IMAP. It needs services.submission and services.imap.
# A standby never runs it.
probe:
  # Run it in `helm test`.
  test: false
  # Run it from a CronJob. With prometheusRule.enabled, an alert fires if no run passes for four intervals.
  periodic: false
  # A divisor of 60, up to 30.
  intervalMinutes: 5

# ---- Backups ---------------------------------------------------------------------------------

# A CronJob that backs up the running cluster to a volume or a bucket. README.md shows how to restore.
backup:
  enabled: false
  # In cron syntax.
  schedule: "17 2 * * *"
  # For example Europe/Vienna. Empty: the time zone of kube-controller-manager.
  timeZone: ""
  # Incremental backups after each full one. Only a full backup drops deleted mail.
  increments: 6
  keep:
    # Keep this many of the newest.
    count: 14
    # Also keep all backups of the last N days.
    days: 0
  # Whether each new backup is read back. In a bucket, bodies that earlier backups wrote are checked by size only.
  verify: true
  # Copy the bodies in objectStorage into each backup, so that it needs no bucket. Each full backup downloads them all.
  withObjects: false
  # The timeout of one run. The next run resumes an unfinished backup.
  deadlineSeconds: 21600
  # Also for a restore and a salvage. Verifying or restoring a large backup takes up to 1.6 GiB.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi}
  # After a lost quorum, for `helm template`: the claims of the remaining stores. A pod salvages them into the backup
  # "salvaged". See deploy/docs/restore.md.
  salvageClaims: []
  # An S3-compatible bucket in place of the volume. The values are those of objectStorage, for the backup and restore Jobs.
  bucket:
    url: ""
    endpoint: ""
    region: ""
    existingSecret: ""
    accessKeyIdKey: AWS_ACCESS_KEY_ID
    secretAccessKeyKey: AWS_SECRET_ACCESS_KEY
    # With `create`, the default name is NAME-backup.
    serviceAccount: {create: false, name: "", annotations: {}}
    ca: {existingConfigMap: "", key: ca.crt}
    virtualHosted: false
    proxy: ""
    stsEndpoint: ""
    serverSideEncryption: ""
    kmsKeyId: ""
    storageClass: ""
    egress: []
  persistence:
    # Empty: the chart creates a claim, which `helm uninstall` leaves.
    existingClaim: ""
    size: 50Gi
    storageClassName: ""
    accessModes: [ReadWriteOnce]
    annotations: {}

# Archives the log continuously, for a restore to any second and for a standby. config.archive has the intervals.
archive:
  # s3://BUCKET or s3://BUCKET/PREFIX, outside the cluster's region. Empty, and without existingClaim: no archive.
  url: ""
  # In place of a bucket: a ReadWriteMany claim, which all store pods mount.
  existingClaim: ""
  # How far back a restore can go.
  keepFor: 14d
  # Follow the archive until `postino cluster promote`. The release then creates no cluster, takes no backups and
  # provisions nothing. Set it to false after the promotion.
  standby: false
  # The archive's own key, as in `encryption`. Without it, the master key of `encryption` is used, if there is one.
  encryption: {existingSecret: "", key: key, previousKeys: []}
  # A CronJob that runs `postino archive verify`, with backup.resources and backup.timeZone. Each run downloads the
  # whole archive, and the objects in objectStorage that its base backups need.
  verify: {enabled: false, schedule: "43 3 * * 1", deadlineSeconds: 86400}
  # The bucket's values are those of objectStorage, for the store pods and the restore and verify Jobs.
  endpoint: ""
  region: ""
  existingSecret: ""
  accessKeyIdKey: AWS_ACCESS_KEY_ID
  secretAccessKeyKey: AWS_SECRET_ACCESS_KEY
  # With `create`, the default name is NAME-store. If objectStorage has one too, name the same one here.
  serviceAccount: {create: false, name: "", annotations: {}}
  ca: {existingConfigMap: "", key: ca.crt}
  virtualHosted: false
  kmsKeyId: ""
  egress: []

# ---- Client access ----------------------------------------------------------------------------
# One Service per protocol. externalTrafficPolicy Local preserves client addresses, which limits and logs use.
#
# hostname is the name that clients use for a Service. Empty: the top-level hostname, which smtp always has, or
# SERVICE.HOSTNAME (imap.mail.example.org) if the Service has its own load balancer.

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
  # ManageSieve: mail clients and webmail edit the users' filters here.
  managesieve:
    enabled: false
    hostname: ""
    type: LoadBalancer
    externalTrafficPolicy: Local
    ports: {managesieve: 4190}
    nodePorts: {}
    annotations: {}
    labels: {}
    loadBalancerClass: ""
    loadBalancerIP: ""
    loadBalancerSourceRanges: []
  # HTTPS: the page where users change their password and create app passwords. Off by default, because anyone with an
  # account's main password can then change it from anywhere.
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
  # HTTPS: web mail and JMAP (config.web.mail) at its hostname. Also the MTA-STS policy (config.web.mta_sts) and the
  # settings for mail clients, at mta-sts.DOMAIN, autoconfig.DOMAIN and autodiscover.DOMAIN, which are CNAMEs of it.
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
    # An Ingress for these names, in place of a load balancer. The Service then carries plain HTTP on port 80.
    ingress:
      enabled: false
      className: ""
      # ingress-nginx would refuse attachments over 1 MiB. Postino limits uploads itself.
      annotations:
        nginx.ingress.kubernetes.io/proxy-body-size: "0"
        nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
      # The networks from which the ingress controller connects, usually the pod network. Their X-Forwarded-For is trusted.
      proxies: []
      # Empty: the Secret of `tls`.
      tlsSecret: ""
    # The same with Gateway API HTTPRoutes. The Gateway terminates TLS, with its own certificate.
    httpRoute:
      enabled: false
      # Such as {name: edge, namespace: gateways, sectionName: https}.
      parentRefs: []
      annotations: {}
      # The networks from which the Gateway connects, usually the pod network. Their X-Forwarded-For is trusted.
      proxies: []
      # The request timeout. "0s" is none, for push and uploads. Empty: the Gateway's default.
      timeout: 0s

# The admin console and its API, on their own port and the ClusterIP Service NAME-console. Needs services.web.enabled.
console:
  enabled: false
  # NetworkPolicy peers that may reach it. Empty: none, which leaves kubectl port-forward.
  from: []

# One Gateway API TCPRoute for each port of the enabled services, which can then be of type ClusterIP. Name the Gateway's
# listeners after the ports: smtp, submission, submissions, imap, imaps, pop3, pop3s, managesieve, account, web.
# The routes are v1 where the cluster serves that, else v1alpha2. To render v1 without a cluster, pass helm
# --api-versions gateway.networking.k8s.io/v1/TCPRoute.
gateway:
  enabled: false
  name: ""
  # Empty: the release's namespace.
  namespace: ""

networkPolicy:
  # Denies all traffic that Postino does not need.
  enabled: true
  # Peers that may reach the client ports. Empty: all.
  clientsFrom: []
  # Egress rules for DNS. Empty: port 53 anywhere, since many clusters use node-local or cloud resolvers, and the
  # cluster's DNS pods at their ports. Routing may also reach config.routing.dns.
  dns: []
  # Where the queue may deliver. In the same networks, routing may reach port 443 (MTA-STS), access port 443
  # (Web Push), and rspamd ports 443 and 11335. Smart hosts, routes, webhooks and the ACME CA are added for the tiers
  # that call them: by address, or by port in these networks if they have a host name. NAME.NAMESPACE.svc also opens
  # the port in that namespace; a different target port needs the tier's networkPolicy.extraEgress.
  smtp:
    ports: [25]
    cidrs: [0.0.0.0/0, "::/0"]
    # Each closes a part of the networks that contain it. A network in cidrs that lies inside an exception stays open.
    except: []
  # Peers that may read /metrics. Empty: all pods if podMonitor is enabled, otherwise none.
  metricsFrom: []
  # The trace collector of telemetry.otlpEndpoint or extraEnv, as NetworkPolicy peers. Empty: its port anywhere.
  otlpTo: []

# The identity servers that routing pods may reach. `postino directory add` and `postino sso add` connect a domain to
# them: see deploy/docs/identity.md.
identity:
  ldap:
    # Allows connections to LDAP and Active Directory servers.
    enabled: false
    ports: [389, 636]
    # The servers, as NetworkPolicy peers. Empty: these ports anywhere.
    to: []
  oidc:
    # Allows connections to OpenID providers.
    enabled: false
    # For a provider in this cluster, the port of its pods.
    ports: [443]
    # The providers, as NetworkPolicy peers. Empty: these ports anywhere.
    to: []

# ---- Observability ----------------------------------------------------------------------------

# A change of log, sampling or readSampling restarts no pod. A tier can have its own, as in queue.telemetry.log.
telemetry:
  # OTLP over gRPC, http://HOST:PORT or https://HOST[:PORT]. Empty: the chart's Jaeger, if enabled. For headers, a
  # private CA or http/protobuf, set OTEL_* variables in each role's extraEnv.
  otlpEndpoint: ""
  # The fraction of messages' traces to export, 0 to 1. The others are exported from their first failure or deferral on,
  # usually without the ingress spans if the message was already accepted. For complete traces of failures, keep 1 and
  # use tail sampling in a collector, on spans with an error status.
  sampling: 1
  # The same for mailbox access, logins and the periodic probe, which far outnumber messages. null: 0.001, or
  # `sampling` if that is lower.
  readSampling: null
  # text or json. JSON lines carry the trace ID when spans are exported.
  logFormat: json
  log: info,openraft=error

# One Jaeger pod, with its traces in memory or on a volume. deploy/docs/tracing.md connects your own Jaeger instead.
# It takes nodeSelector, tolerations and priorityClassName from podDefaults.
jaeger:
  enabled: false
  image: docker.io/jaegertracing/jaeger:2.23.0
  # Without persistence, the oldest traces are dropped beyond this number. null: as many as fit the memory limit, or
  # 50000 without one.
  maxTraces: null
  # Keeps traces on a volume, in Badger. Give Jaeger a memory limit of at least 1Gi.
  persistence:
    enabled: false
    # Empty: the chart creates a claim, which `helm uninstall` leaves.
    existingClaim: ""
    # A full volume takes no new traces: only the retention deletes old ones.
    size: 20Gi
    storageClassName: ""
    # A message can stay queued for 5 days, and its delivery history links to its trace for 14 days more.
    retention: 19d
  # The Prometheus that the Monitor tab reads, http://HOST:PORT. It must scrape Jaeger's span metrics, on port 8889;
  # podMonitor does that. Empty: no span metrics.
  prometheus: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# For the Prometheus operator.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}
# The alerts for late mail follow config.objective, such as {own_delay: 30s, target: 0.99}.
prometheusRule:
  enabled: false
  labels: {}
  # The base of each alert's runbook_url. Set it to the URL of your copy of deploy/runbooks.
  runbooks: deploy/runbooks
  # How long before expiry to alert, for the server's certificate (mail) and the gRPC certificates. Empty: a week, or
  # half of renewBefore if that is less and cert-manager issues the certificate.
  certificateNotice: {mail: "", grpc: ""}
  # The maximum age of the last backup. Keep it above the interval of backup.schedule. The alert fires six hours later.
  backupAge: 36h
  # The same for the last run of archive.verify that has passed. Keep it above the interval of its schedule.
  archiveVerifyAge: 192h
  # The maximum age of a backup's pin on objectStorage, in hours: 2400h. Keep it above the age of the oldest backup that
  # you keep. Empty: 60 days more than backup.keep.days.
  pinAge: ""
# Grafana dashboards, as a ConfigMap for its sidecar.
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}

# ---- Customisation ----------------------------------------------------------------------------

# Additional objects. Strings are rendered as templates.
extraObjects: []

# Changes to the chart's objects, applied in order. A patch without a name or kind matches any. Maps are merged, and
# null removes a key. Lists of named items (containers, env, volumes) are merged by name, and "$patch: delete" removes
# an item. Other lists are replaced.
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
